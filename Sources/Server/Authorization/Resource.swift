public import MartletBytes
public import MartletKafkaProtocol
public import MartletMetadata

/// A thing that a request names.
public struct Resource: Hashable, Sendable, CustomStringConvertible {
    public let type: ResourceType
    public let name: Name

    public init(_ type: ResourceType, _ name: String) {
        self.type = type
        self.name = Name(name)
    }

    public static let cluster = Resource(.cluster, "kafka-cluster")
    public static func topic(_ name: String) -> Resource { Resource(.topic, name) }
    public static func group(_ name: String) -> Resource { Resource(.group, name) }
    public static func transactionalID(_ name: String) -> Resource { Resource(.transactionalID, name) }
    public static func delegationToken(_ id: String) -> Resource { Resource(.delegationToken, id) }
    /// - Parameter principal: as in `User:alice`.
    public static func user(_ principal: String) -> Resource { Resource(.user, principal) }
    public static func subject(_ name: String) -> Resource { Resource(.subject, name) }

    /// The topic `T` for the subjects `T-key` and `T-value` of the default context.
    public var topicOfSubject: Resource? {
        let bytes = name.text.utf8
        guard type == .subject, !bytes.starts(with: ":.".utf8),
            let ending = ["-key", "-value"].map(\.utf8).first(where: {
                bytes.dropFirst().suffix($0.count).elementsEqual($0)
            })
        else { return nil }
        return .topic(String(decoding: bytes.dropLast(ending.count), as: UTF8.self))
    }

    /// The error for a client that lacks a right to this resource.
    public var refusal: ErrorCode {
        switch type {
        case .topic: .topicAuthorizationFailed
        case .group: .groupAuthorizationFailed
        case .transactionalID: .transactionalIdAuthorizationFailed
        case .delegationToken, .user: .delegationTokenAuthorizationFailed
        case .cluster, .subject: .clusterAuthorizationFailed
        }
    }

    public var description: String { type == .cluster ? "cluster" : "\(type.name) \(name)" }
}

extension ResourceType {
    private static let names = Dictionary(uniqueKeysWithValues: allCases.map { ($0, kebabCase($0)) })

    public var name: String { Self.names[self] ?? "" }

    /// The operations that Kafka reports for a resource of this type (KIP-430).
    public var operations: [AclOperation] {
        switch self {
        case .topic: [.read, .write, .create, .delete, .alter, .describe, .describeConfigs, .alterConfigs]
        case .group: [.read, .delete, .describe, .describeConfigs, .alterConfigs]
        case .cluster: [.create, .alter, .describe, .clusterAction, .describeConfigs, .alterConfigs, .idempotentWrite]
        case .transactionalID: [.write, .describe, .twoPhaseCommit]
        case .delegationToken: [.describe]
        case .user: [.createTokens, .describeTokens]
        case .subject: [.read, .write, .delete, .describe, .describeConfigs, .alterConfigs]
        }
    }
}

extension AclOperation {
    private static let names = Dictionary(uniqueKeysWithValues: allCases.map { ($0, kebabCase($0)) })

    public var name: String { Self.names[self] ?? "" }
}

extension ResourcePattern {
    /// Parses `text`; nil if it is empty, or has `*` before its end.
    public init?(_ type: ResourceType, text: String) {
        guard !text.isEmpty, !text.dropLast().contains("*") else { return nil }
        let isPrefix = text != "*" && text.last == "*"
        self.init(type, Name(isPrefix ? String(text.dropLast()) : text), isPrefix ? .prefixed : .literal)
    }

    /// A resource that the pattern covers, and that no narrower pattern covers.
    ///
    /// The prefix itself would not do. If `orders*` is replaced by `orders`, that name keeps a rule, but `orders.cards` has none.
    public var sampleResource: Resource { Resource(type, name.text + (kind == .prefixed ? "\0" : "")) }

    /// The name; a prefix has `*` at its end.
    public var text: String { kind == .prefixed ? "\(name)*" : name.text }
}

extension AclBinding {
    /// As in `allow User:alice to read topic orders.*`.
    public var text: String {
        let action = operation == .all ? "do everything with" : operation.name
        return "\(permission) \(principal) to \(action) \(Resource(pattern.type, pattern.text))"
            + (host == "*" ? "" : " from \(host)")
    }
}

/// The name of an enumeration's case, as in `describe-configs`.
/// Slow, and a request may be refused for thousands of names.
private func kebabCase(_ value: some Any) -> String {
    let name = "\(value)"
    return zip(" " + name, name).map { $0.isLowercase && $1.isUppercase ? "-\($1)" : "\($1)" }.joined().lowercased()
}
