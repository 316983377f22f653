import MartletAdminCore
import MartletArgumentParsing
import MartletAuthorization
import MartletBytes
import MartletMetadata
import MartletPlainText
import MartletRuntime

extension Principal: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the name is empty, or its type is neither `User` nor `Group`.
    public init(argument: String) throws(InvalidArgument) {
        self = Principal(argument) ?? .user(argument)
        guard type == "User" || type == "Group", !name.isEmpty else {
            throw InvalidArgument("must be the name of a user, User:NAME or Group:NAME")
        }
    }

    public var argumentText: String {
        type == "User" && !name.text.contains(":") && name.text.first != "-" ? name.text : description
    }
}

extension AclOperation: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the text names no operation.
    public init(argument: String) throws(InvalidArgument) {
        guard let operation = AclOperation.allCases.first(where: { $0.name == argument }) else {
            throw InvalidArgument("must be one of \(AclOperation.allCases.map(\.name).joined(separator: ", "))")
        }
        self = operation
    }

    public var argumentText: String { name }
    public static var valueKind: ValueKind { .choice(allCases.map(\.name)) }
}

/// What somebody does, which stands for other operations on each type of resource.
enum AclRole: Equatable, ExpressibleByArgument {
    case reader, writer, admin
    case only(AclOperation)

    private static let all = [reader, writer, admin] + AclOperation.allCases.map(only)

    init(argument: String) throws(InvalidArgument) {
        guard let role = AclRole.all.first(where: { $0.argumentText == argument }) else {
            throw InvalidArgument("must be one of \(AclRole.all.map(\.argumentText).joined(separator: ", "))")
        }
        self = role
    }

    var argumentText: String { if case .only(let operation) = self { operation.name } else { "\(self)" } }
    static var valueKind: ValueKind { .choice(all.map(\.argumentText)) }

    /// Empty if the role means nothing for this type.
    func operations(on type: ResourceType) -> [AclOperation] {
        switch (self, type) {
        case (.admin, _): [.all]
        case (.only(let operation), _): [operation]
        case (.reader, .topic), (.reader, .group), (.reader, .subject): [.read]
        case (.reader, .cluster): [.describe, .describeConfigs]
        case (.writer, .topic), (.writer, .transactionalID), (.writer, .subject): [.write]
        default: []
        }
    }
}

/// The resources of a command besides topics, and the client's address.
struct AclScopeOptions: ParsableArguments {
    @Option(valueName: "PATTERN", help: "Consumer groups.")
    var group: [String]
    @Option(valueName: "PATTERN", help: "Transactional ids.")
    var transactionalId: [String]
    @Option(valueName: "PATTERN", help: "Subjects of the schema registry.")
    var subject: [String]
    @Flag(help: "The cluster itself.")
    var cluster = false
    @Option(valueName: "ADDRESS", help: "The IP address of the client.")
    var host: String?

    /// Empty for any address. The last one is that of Java, which Kafka needs.
    func hostSpellings() throws -> [Name] {
        guard let host, host != "*" else { return [] }
        guard let address = SocketAddress(host, port: 0) else {
            throw ValidationError("--host must be one IP address, without a name or a mask")
        }
        return address.hostSpellings.map { Name($0) }
    }

    func resources(topics: [String]) throws -> [Resource] {
        let named = topics.map(Resource.topic) + group.map(Resource.group) + subject.map(Resource.subject)
        let all = named + transactionalId.map(Resource.transactionalID) + (cluster ? [.cluster] : [])
        guard !all.isEmpty else {
            throw ValidationError("name a topic, or give --group, --transactional-id, --subject or --cluster")
        }
        return all
    }
}

/// The arguments from which rules are made.
struct AclRuleArguments: ParsableArguments {
    @Argument(valueName: "WHO", help: "A user, Group:NAME, or '*' for everybody.")
    var principal: Principal
    @Argument(valueName: "ROLE", help: "A role, or a single operation.")
    var role: AclRole
    @Argument(isRequired: false, valueName: "TOPICS", help: "Patterns of topics.")
    var topics: [String]
    @OptionGroup(title: "Other resources") var scope: AclScopeOptions

    func rules(_ permission: AclPermission) throws -> [AclBinding] {
        let host = try scope.hostSpellings().last ?? "*"
        return try scope.resources(topics: topics).flatMap { resource in
            let (operations, text) = (role.operations(on: resource.type), resource.name.text)
            guard !operations.isEmpty else {
                throw ValidationError(
                    "the role \(role.argumentText) means nothing for a \(resource.type.name)",
                    hint:
                        "Groups belong to readers, transactional ids to writers. Give each role by a command of its own."
                )
            }
            if permission == .allow, let topic = resource.topicOfSubject {
                throw ValidationError("the subject \(text) follows the rules of the \(topic)")
            }
            guard let pattern = ResourcePattern(resource.type, text: text) else {
                throw ValidationError("'\(text)' is no pattern: give a name, or a prefix with * at its end")
            }
            return operations.map { AclBinding(permission, principal, $0, pattern, host: host) }
        }
    }
}

extension AclBinding {
    /// The arguments by which `grant`, `deny` and `revoke` name this rule.
    var arguments: String {
        let option = pattern.type == .topic ? "" : "--\(pattern.type.name)"
        let name = pattern.type == .cluster ? "" : pattern.text.shellWord
        return [
            principal.argumentText.shellWord, operation.name, option, name,
            host == "*" ? "" : "--host \(host.text.shellWord)",
        ]
        .filter { !$0.isEmpty }.joined(separator: " ").printable
    }
}
