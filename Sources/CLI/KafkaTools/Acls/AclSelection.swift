import MartletAuthorization
import MartletBytes
import MartletCommandSession
import MartletKafkaToolSyntax
import MartletMetadata
import MartletTextFormats

/// The resources that the options of `kafka-acls` name in one way: a type, a name, and how that name is matched.
struct AclResource: Hashable {
    /// With the numbers of Kafka's protocol (KIP-290).
    enum PatternType: Int8, CaseIterable {
        case any = 1
        /// Every pattern that covers the resource of this name.
        case match
        case literal
        case prefixed
    }

    static let cluster = AclResource(type: .cluster, name: Resource.cluster.name.text, patternType: .literal)

    let type: ResourceType
    let name: String
    let patternType: PatternType

    /// Nil if the pattern type is one that only filters can have.
    var pattern: ResourcePattern? {
        ResourcePattern.Kind(rawValue: patternType.rawValue).map { ResourcePattern(type, Name(name), $0) }
    }

    /// Selects the rules of these resources: all of them, or those with this entry.
    func filter<Filter: AclFilter>(for entry: AclEntry? = nil) -> Filter {
        var filter = Filter(allOf: type)
        filter.resourceNameFilter = name
        filter.patternTypeFilter = patternType.rawValue
        guard let entry else { return filter }
        filter.principalFilter = entry.principal.description
        filter.hostFilter = entry.host
        filter.operation = entry.operation.rawValue
        filter.permissionType = entry.permission.rawValue
        return filter
    }
}

/// A rule without its resource.
struct AclEntry: Hashable {
    let principal: Principal
    let host: String
    let operation: AclOperation
    let permission: AclPermission
}

/// What the options of `kafka-acls` say about one of its resources.
struct AclSelection {
    static let options = [
        ToolOption("topic", .values, help: "A topic, or * for all."),
        ToolOption("group", .values, help: "A group, or * for all."),
        ToolOption("transactional-id", .values, help: "A transactional id, or * for all."),
        ToolOption("delegation-token", .values, help: "A delegation token, or * for all."),
        ToolOption("user-principal", .values, help: "A user, as a resource."),
        ToolOption("cluster", .flag, help: "The cluster itself."),
        ToolOption("resource-pattern-type", .value, help: "literal or prefixed; to list or remove, also any or match."),
        ToolOption("allow-principal", .values, help: "Who is allowed, such as User:alice."),
        ToolOption("deny-principal", .values, help: "Who is denied."),
        ToolOption("allow-host", .values, help: "The IP address from which they are allowed. By default: any."),
        ToolOption("deny-host", .values, help: "The IP address from which they are denied. By default: any."),
        ToolOption("operation", .values, help: "Read, Write, DescribeConfigs and so on. By default: All."),
        ToolOption("producer", .flag, help: "The operations of a producer on the topics and transactional ids."),
        ToolOption("idempotent", .flag, help: "With --producer: IdempotentWrite on the cluster, too."),
        ToolOption("consumer", .flag, help: "The operations of a consumer on the topics and groups."),
    ]

    private static let resourceOptions: [(name: String, type: ResourceType)] = [
        ("topic", .topic), ("group", .group), ("transactional-id", .transactionalID),
        ("delegation-token", .delegationToken), ("user-principal", .user),
    ]

    let resource: AclResource
    /// Empty if the options name no principal.
    let entries: [AclEntry]

    /// One selection for each resource that the options name.
    static func all(in arguments: ToolArguments) throws(ToolError) -> [AclSelection] {
        try checkCombination(arguments)
        var selections: [AclSelection] = []
        for resource in try resources(arguments) where !selections.contains(where: { $0.resource == resource }) {
            let operations = try operations(on: resource.type, arguments: arguments)
            // Without entries, a removal would take all rules of a resource that the role does not use.
            guard !operations.isEmpty else {
                Terminal.current().warn("the role needs no ACL for \(resource.javaText), which is ignored")
                continue
            }
            let entries =
                try entries(.allow, operations: operations, arguments: arguments)
                + entries(.deny, operations: operations, arguments: arguments)
            let allowed = resource.type.operations + [.all]
            guard entries.allSatisfy({ allowed.contains($0.operation) }) else {
                let names = allowed.map(\.javaName).joined(separator: ", ")
                throw ToolError("ResourceType \(resource.type.javaName) only supports operations [\(names)]")
            }
            selections.append(
                AclSelection(resource: resource, entries: Set(entries).sorted { $0.javaText < $1.javaText }))
        }
        return selections
    }

    static func principals(of option: String, in arguments: ToolArguments) throws(ToolError) -> [Principal] {
        try arguments.values(option).map { (text) throws(ToolError) in
            guard let principal = Principal(text.trimmed) else {
                throw ToolError("expected a string in format principalType:principalName but got \(text)")
            }
            return principal
        }
    }

    private static func checkCombination(_ arguments: ToolArguments) throws(ToolError) {
        for role in ["producer", "consumer"] {
            try arguments.check(role, excludes: ["operation", "deny-principal", "deny-host"])
        }
        try arguments.check("producer", needs: ["topic"])
        try arguments.check("idempotent", needs: ["producer"])
        try arguments.check("consumer", needs: ["topic", "group"])
        if !arguments.has("producer") { try arguments.check("consumer", excludes: ["cluster", "transactional-id"]) }
    }

    private static func resources(_ arguments: ToolArguments) throws(ToolError) -> [AclResource] {
        let text = arguments.value("resource-pattern-type")?.lowercased() ?? "literal"
        guard let patternType = AclResource.PatternType.allCases.first(where: { "\($0)" == text }) else {
            throw ToolError("Unknown resource-pattern-type: \(text)")
        }
        var resources = resourceOptions.flatMap { option in
            arguments.values(option.name).map {
                AclResource(type: option.type, name: $0.trimmed, patternType: patternType)
            }
        }
        if arguments.has("idempotent") || arguments.has("cluster") && patternType == .literal {
            resources.append(.cluster)
        } else if arguments.has("cluster") {
            Terminal.current().warn("as with Kafka's tool, --cluster is ignored unless the pattern type is literal")
        }
        return resources
    }

    private static func operations(on type: ResourceType, arguments: ToolArguments) throws(ToolError) -> [AclOperation]
    {
        let isProducer = arguments.has("producer")
        let isConsumer = arguments.has("consumer")
        guard isProducer || isConsumer else {
            return arguments.has("operation") ? try arguments.values("operation").map(operation(named:)) : [.all]
        }
        switch type {
        case .topic: return (isProducer ? [.write, .describe, .create] : []) + (isConsumer ? [.read, .describe] : [])
        case .transactionalID where isProducer: return [.write, .describe]
        case .cluster where arguments.has("idempotent"): return [.idempotentWrite]
        case .group where isConsumer: return [.read]
        default: return []
        }
    }

    /// Takes `DescribeConfigs` in any case, and `DESCRIBE_CONFIGS`.
    private static func operation(named name: String) throws(ToolError) -> AclOperation {
        let letters = name.lowercased().filter(\.isLetter)
        guard let operation = AclOperation.allCases.first(where: { $0.name.filter(\.isLetter) == letters }) else {
            throw ToolError("Unknown operation: \(name)")
        }
        return operation
    }

    private static func entries(_ permission: AclPermission, operations: [AclOperation], arguments: ToolArguments)
        throws(ToolError) -> [AclEntry]
    {
        let prefix = permission == .allow ? "allow" : "deny"
        let hosts = arguments.has("\(prefix)-host") ? arguments.values("\(prefix)-host").map(\.trimmed) : ["*"]
        return try principals(of: "\(prefix)-principal", in: arguments).flatMap { principal in
            hosts.flatMap { host in
                operations.map { AclEntry(principal: principal, host: host, operation: $0, permission: permission) }
            }
        }
    }
}

extension AclResource {
    var javaText: String {
        "ResourcePattern(resourceType=\(type.javaName), name=\(name), patternType=\("\(patternType)".uppercased()))"
    }
}

extension AclEntry {
    var javaText: String {
        let permission = permission == .allow ? "ALLOW" : "DENY"
        return "(principal=\(principal), host=\(host), operation=\(operation.javaName), permissionType=\(permission))"
    }
}

extension ResourceType {
    fileprivate var javaName: String { javaConstant(name) }
}

extension AclOperation {
    fileprivate var javaName: String { javaConstant(name) }
}

/// `describe-configs` as `DESCRIBE_CONFIGS`.
private func javaConstant(_ name: String) -> String { name.uppercased().replacing("-", with: "_") }

extension AclBinding {
    var resource: AclResource {
        AclResource(
            type: pattern.type, name: pattern.name.text, patternType: pattern.kind == .literal ? .literal : .prefixed)
    }

    var entry: AclEntry {
        AclEntry(principal: principal, host: host.text, operation: operation, permission: permission)
    }
}
