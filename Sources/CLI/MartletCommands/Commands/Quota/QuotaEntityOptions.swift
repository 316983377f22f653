import MartletAdminCore
import MartletArgumentParsing

/// The options that name the user, client ID or address of a quota.
struct QuotaEntityOptions: ParsableArguments {
    @Option(valueName: "NAME", help: "This user.")
    var user: String?
    @Flag(help: "All users without a quota of their own.")
    var defaultUser = false
    @Option(
        valueName: "ID", help: "Clients with this client id. With --user or --default-user, only clients of that user.")
    var clientId: String?
    @Flag(help: "All clients whose client id has no quota of its own.")
    var defaultClientId = false
    @Option(valueName: "ADDRESS", help: "Connections from this address.")
    var ip: String?
    @Flag(help: "Connections from every address without a quota of its own.")
    var defaultIp = false

    func validate() throws {
        for (name, isDefault, option) in [
            (user, defaultUser, "user"), (clientId, defaultClientId, "client-id"), (ip, defaultIp, "ip"),
        ] {
            if name != nil, isDefault {
                throw ValidationError("--\(option) and --default-\(option) exclude each other")
            }
            if name?.isEmpty == true { throw ValidationError("--\(option) has no name") }
        }
        if entity[.ip] != nil, entity.count > 1 {
            throw ValidationError(
                "an address cannot be combined with a user or client id", hint: "Give only --ip or --default-ip.")
        }
    }

    var entity: QuotaEntity {
        var entity: QuotaEntity = [:]
        for (kind, name, isDefault) in [
            (QuotaEntityKind.user, user, defaultUser), (.clientId, clientId, defaultClientId), (.ip, ip, defaultIp),
        ] where name != nil || isDefault {
            entity.updateValue(name, forKey: kind)
        }
        return entity
    }
}

extension QuotaEntityOptions {
    /// Throws if no option is given.
    func requireEntity() throws {
        guard entity.isEmpty else { return }
        throw ValidationError(
            "no user, client id or address is given",
            hint: "Give --user, --client-id (or both) or --ip, or --default-user, --default-client-id, --default-ip.")
    }
}

extension QuotaEntity {
    /// The entity as readable text: `user ann, every client id`.
    var text: String {
        let parts = QuotaEntityKind.allCases.compactMap { kind in
            self[kind].map { name in name.map { "\(kind.text) \($0)" } ?? "every \(kind.text)" }
        }
        return parts.joined(separator: ", ")
    }
}

extension QuotaEntityKind {
    fileprivate var text: String {
        switch self {
        case .user: "user"
        case .clientId: "client id"
        case .ip: "address"
        }
    }
}
