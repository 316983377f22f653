import MartletAuthorization
import MartletBytes
import MartletDeclarations
import MartletMetadata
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
        let host = Name(try fields.name("host") ?? "*")
        let presence = try fields.presence()
        if presence == .present, let misspelling = Misspelling(of: principal), misspelling.forbids(permission) {
            throw fields.error(at: "principal", "this principal would match nobody. \(misspelling)")
        }
        var rules: Set<AclBinding> = []
        for (key, resource) in try Self.resources(in: fields) {
            let ofResource: [AclBinding]
            do throws(InvalidGrant) {
                ofResource = try AclBinding.rules(permission, to: principal, roles: roles, on: resource, host: host)
                    .map { presence == .present ? $0.portable : $0 }
            } catch {
                throw fields.error(at: key, error.description)
            }
            if presence == .present, let objection = AclBinding.objection(to: ofResource) {
                throw fields.error(at: key, objection)
            }
            rules.formUnion(ofResource)
            guard rules.count <= maximumRules else { throw fields.error(at: key, "the file has too many rules") }
        }
        self.init(line: fields.line, presence: presence, rules: rules)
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
