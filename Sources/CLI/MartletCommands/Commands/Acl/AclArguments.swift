import MartletAdminCore
import MartletArgumentParsing
import MartletAuthorization
import MartletBytes
import MartletDeclarations
import MartletMetadata
import MartletPlainText
import MartletRuntime

extension Principal: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the name is empty, or its type is neither `User` nor `Group`.
    public init(argument: String) throws(InvalidArgument) {
        guard let principal = Principal(userOrGroup: argument) else {
            throw InvalidArgument("must be the name of a user, User:NAME or Group:NAME")
        }
        self = principal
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

extension AclRole: ExpressibleByArgument {
    package init(argument: String) throws(InvalidArgument) {
        guard let role = AclRole(name: argument) else {
            throw InvalidArgument("must be one of \(AclRole.all.map(\.name).joined(separator: ", "))")
        }
        self = role
    }

    package var argumentText: String { name }
    package static var valueKind: ValueKind { .choice(all.map(\.name)) }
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
    @Option(valueName: "ADDRESS", help: "The IP address of the client. A rule may have a subnet, as in 10.0.0.0/8.")
    var host: String?

    /// Empty for any address.
    func hostSpellings() throws -> [Name] {
        guard let host, host != "*" else { return [] }
        guard let address = SocketAddress(host, port: 0) else {
            throw ValidationError("--host must be an IP address")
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

    /// The rules that are to be added. `rules` also gives those that are written wrongly, so that they can be revoked.
    func newRules(_ permission: AclPermission) throws -> [AclBinding] {
        let new = try rules(permission).map(\.portable)
        for rule in new {
            if let objection = AclBinding.objection(to: [rule]) { throw ValidationError(objection.onOneLine) }
        }
        return new
    }

    func rules(_ permission: AclPermission) throws -> [AclBinding] {
        let host = Name(scope.host ?? "*")
        return try scope.resources(topics: topics).flatMap { resource -> [AclBinding] in
            do throws(InvalidGrant) {
                return try AclBinding.rules(permission, to: principal, roles: [role], on: resource, host: host)
            } catch {
                guard case .meaningless = error else { throw ValidationError(error.description) }
                throw ValidationError(
                    error.description,
                    hint:
                        "Groups belong to readers, transactional ids to writers. Give each role by a command of its own."
                )
            }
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
        .filter { !$0.isEmpty }.joined(separator: " ").onOneLine
    }
}
