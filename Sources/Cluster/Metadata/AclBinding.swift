public import MartletBytes

/// The kinds of things to which rights are given, with Kafka's numbers.
public enum ResourceType: Int8, CaseIterable, Sendable {
    case topic = 2, group, cluster, transactionalID, delegationToken, user
    /// A subject of the schema registry. Kafka does not have this type.
    case subject = 100
}

/// What can be allowed or denied, with Kafka's numbers.
public enum AclOperation: Int8, CaseIterable, Sendable {
    case all = 2, read, write, create, delete, alter, describe, clusterAction, describeConfigs, alterConfigs
    case idempotentWrite, createTokens, describeTokens, twoPhaseCommit
}

public enum AclPermission: Int8, Sendable { case deny = 2, allow }

/// The resources that a rule is about (KIP-290).
public struct ResourcePattern: Hashable, Sendable {
    public enum Kind: Int8, Sendable { case literal = 3, prefixed }

    public let type: ResourceType
    /// A literal `*` stands for every resource of the type.
    public let name: Name
    public let kind: Kind

    public init(_ type: ResourceType, _ name: Name, _ kind: Kind = .literal) {
        self.type = type
        self.name = name
        self.kind = kind
    }

    public var isWildcard: Bool { kind == .literal && name == "*" }

    public func covers(_ resource: Name) -> Bool {
        kind == .prefixed ? resource.text.utf8.starts(with: name.text.utf8) : isWildcard || name == resource
    }
}

/// One rule of access.
public struct AclBinding: Hashable, Comparable, Sendable {
    public let permission: AclPermission
    /// `User:*` stands for everybody.
    public let principal: Principal
    public let operation: AclOperation
    public let pattern: ResourcePattern
    /// The client's IP address, a subnet such as `10.0.0.0/8`, or `*`.
    public let host: Name

    public init(
        _ permission: AclPermission, _ principal: Principal, _ operation: AclOperation, _ pattern: ResourcePattern,
        host: Name = "*"
    ) {
        self.permission = permission
        self.principal = principal
        self.operation = operation
        self.pattern = pattern
        self.host = host
    }

    /// By pattern, then by principal.
    public static func < (left: AclBinding, right: AclBinding) -> Bool {
        let pattern = { (rule: AclBinding) in
            (rule.pattern.type.rawValue, rule.pattern.name, rule.pattern.kind.rawValue)
        }
        let entry = { (rule: AclBinding) in
            (rule.principal.type, rule.principal.name, rule.permission.rawValue, rule.operation.rawValue, rule.host)
        }
        return left.pattern == right.pattern ? entry(left) < entry(right) : pattern(left) < pattern(right)
    }
}

/// A rule is added or removed.
public struct AclRecord: Sendable, Equatable {
    public var rule: AclBinding
    public var isRemoval: Bool

    public init(_ rule: AclBinding, isRemoval: Bool = false) {
        self.rule = rule
        self.isRemoval = isRemoval
    }

    func encode(into writer: inout ByteWriter) {
        for code in [
            rule.pattern.type.rawValue, rule.pattern.kind.rawValue, rule.operation.rawValue, rule.permission.rawValue,
        ] {
            writer.write(code)
        }
        for name in [rule.pattern.name, rule.principal.type, rule.principal.name, rule.host] {
            writer.writeField(name.text)
        }
        writer.write(isRemoval)
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard let type = ResourceType(rawValue: try cursor.int8()),
            let kind = ResourcePattern.Kind(rawValue: try cursor.int8()),
            let operation = AclOperation(rawValue: try cursor.int8()),
            let permission = AclPermission(rawValue: try cursor.int8())
        else { throw .unsupportedVersion }
        let pattern = ResourcePattern(type, Name(try cursor.field()), kind)
        let principal = Principal(type: Name(try cursor.field()), name: Name(try cursor.field()))
        rule = AclBinding(permission, principal, operation, pattern, host: Name(try cursor.field()))
        isRemoval = try cursor.bool()
    }
}
