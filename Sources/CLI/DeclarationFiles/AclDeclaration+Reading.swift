import MartletAuthorization
import MartletBytes
import MartletDeclarations
import MartletMetadata
import MartletNetworking
import MartletYAML

extension AclDeclaration {
    private static let resourceKeys: KeyValuePairs<String, ResourceType> = [
        "topics": .topic, "groups": .group, "transactionalIds": .transactionalID, "subjects": .subject,
    ]

    init(_ node: YAMLNode, maximumRules: Int) throws(YAMLError) {
        let keys = ["principal", "role"] + Self.resourceKeys.map(\.key) + ["cluster", "host", "permission", "state"]
        let fields = try Fields(node, of: "an ACL", keys: keys)
        guard let principal = Principal(userOrGroup: try fields.requiredName("principal")) else {
            throw fields.error(at: "principal", "principal must be the name of a user, User:NAME or Group:NAME")
        }
        let permission =
            try fields.choice("permission", among: ["allow": AclPermission.allow, "deny": .deny]) ?? .allow
        let roles = try Self.roles(in: fields)
        let host = try Self.host(in: fields)
        let presence = try fields.presence()
        if presence == .present, principal.hasSpaceBeforeName {
            throw fields.error(at: "principal", "principal must have no space before the name")
        }
        var rules: Set<AclBinding> = []
        for (key, resource) in try Self.resources(in: fields) {
            do throws(InvalidGrant) {
                rules.formUnion(try AclBinding.rules(permission, to: principal, roles: roles, on: resource, host: host))
            } catch {
                throw fields.error(at: key, error.description)
            }
            if presence == .present, resource.type == .topic, !Self.canMatchTopic(resource.name.text) {
                throw fields.error(at: key, "no topic can have this name; a list is written as [a, b]")
            }
            guard rules.count <= maximumRules else { throw fields.error(at: key, "the file has too many rules") }
        }
        self.init(line: fields.line, presence: presence, rules: rules)
    }

    /// Without this check, `topics: a, b` would deny the topic "a, b", and leave both topics open.
    private static func canMatchTopic(_ pattern: String) -> Bool {
        let example = pattern.hasSuffix("*") ? pattern.dropLast() + "a" : pattern
        return TopicName.problem(with: example) == nil
    }

    private static func roles(in fields: Fields) throws(YAMLError) -> [AclRole] {
        var roles: [AclRole] = []
        for name in try fields.names("role") {
            guard let role = AclRole(name: name) else {
                throw fields.error(at: "role", "a role is one of \(AclRole.all.map(\.name).joined(separator: ", "))")
            }
            guard !roles.contains(role) else { throw fields.error(at: "role", "the role \(name) is given twice") }
            roles.append(role)
        }
        guard !roles.isEmpty else { throw fields.error(at: "role", "an ACL needs the key role") }
        return roles
    }

    /// The address in Java's spelling, which Kafka needs; a subnet; or `*`.
    private static func host(in fields: Fields) throws(YAMLError) -> Name {
        guard let text = try fields.name("host"), text != "*" else { return "*" }
        if Subnet(text) != nil { return Name(text) }
        guard let spelling = SocketAddress(text, port: 0)?.hostSpellings.last else {
            throw fields.error(at: "host", "host must be an IP address, or a subnet such as 10.0.0.0/8")
        }
        return Name(spelling)
    }

    private static func resources(in fields: Fields) throws(YAMLError) -> [(key: String, resource: Resource)] {
        var resources: [(key: String, resource: Resource)] = []
        for (key, type) in resourceKeys {
            for name in try fields.names(key) { resources.append((key, Resource(type, name))) }
        }
        if try fields.flag("cluster") { resources.append(("cluster", .cluster)) }
        guard !resources.isEmpty else {
            let keys = resourceKeys.map(\.key).joined(separator: ", ")
            throw YAMLError(line: fields.line, "an ACL needs \(keys) or cluster: true")
        }
        return resources
    }
}
