import MartletAdminCore
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletSASL
import MartletServerAdmin
import MartletTextFormats

/// `kafka-configs --alter`.
struct ConfigChange {
    private enum Content {
        case settings([SettingOverride], of: SettingsOwner)
        /// A value of nil removes a quota.
        case quotas([(key: String, value: Double?)])
        case passwords([CredentialChange], of: String)
    }

    private let entity: ConfigEntity
    private let content: Content

    init(of entity: ConfigEntity, arguments: ToolArguments) throws {
        guard entity.parts.allSatisfy({ $0.selection != .each }) else {
            throw ToolError("An entity name or default must be specified for every entity type with --alter")
        }
        self.entity = entity
        let changes = try Self.changes(arguments)
        if let owner = try entity.settingsOwner() {
            content = .settings(changes, of: owner)
        } else if changes.contains(where: { Self.mechanism(named: $0.name) != nil }) {
            guard entity.parts.count == 1, entity.first.kind == .users, case .named(let user) = entity.first.selection
            else { throw ToolError("SCRAM credentials can be altered only for a single user with a name") }
            content = .passwords(try changes.map(Self.passwordChange), of: user)
        } else {
            content = .quotas(try changes.map(Self.quotaChange))
        }
    }

    func run(in session: ClusterSession) throws {
        switch content {
        case .settings(let changes, let owner):
            try session.call { session.admin.settings.checkBroker(of: owner, completion: $0) }
            try session.call { session.admin.settings.alter(of: owner, changes, completion: $0) }
        case .quotas(let changes): try alterQuotas(changes, in: session)
        case .passwords(let changes, let user):
            try session.call { session.admin.users.change(user, by: changes, completion: $0) }
        }
        session.write(confirmation)
    }

    private var confirmation: String {
        let kind = entity.first.kind
        guard case .named(let name) = entity.first.selection else {
            return "Completed updating default config for \(kind.rawValue) in the cluster.\n"
        }
        return "Completed updating config for \(kind.singular) \(name).\n"
    }

    /// Kafka's tool refuses to delete a quota that is not set, although brokers allow it.
    private func alterQuotas(_ changes: [(key: String, value: Double?)], in session: ClusterSession) throws {
        let quotaEntity = entity.quotaEntity
        let found = try session.call { session.admin.quotas.describe(of: quotaEntity, completion: $0) }
        let present = found.first { $0.entity == quotaEntity }?.values ?? [:]
        let missing = changes.filter { $0.value == nil && present[$0.key] == nil }.map(\.key)
        guard missing.isEmpty else { throw CommandFailure("Invalid config(s): \(missing.joined(separator: ","))") }
        try session.call { session.admin.quotas.alter(of: quotaEntity, changes, completion: $0) }
    }

    /// The deletions, and then the additions.
    private static func changes(_ arguments: ToolArguments) throws -> [SettingOverride] {
        try arguments.check("add-config", excludes: ["add-config-file"])
        let added =
            try arguments.value("add-config").map(ConfigList.entries)
            ?? ToolProperties(clientFile: arguments.value("add-config-file")).remaining
        let deleted = arguments.values("delete-config").flatMap { $0.split(separator: ",") }
        guard !added.isEmpty || !deleted.isEmpty else {
            throw ToolError("At least one of --add-config, --add-config-file, or --delete-config must be specified")
        }
        return deleted.map { SettingOverride(name: String($0).trimmed, value: nil) }
            + added.keys.sorted().map { SettingOverride(name: $0, value: added[$0]) }
    }

    private static func mechanism(named name: String) -> ScramMechanism? {
        ScramMechanism.allCases.first { $0.sasl.rawValue == name }
    }

    private static func passwordChange(_ change: SettingOverride) throws -> CredentialChange {
        guard let mechanism = mechanism(named: change.name) else {
            throw ToolError("Cannot alter both quota and SCRAM credential configs simultaneously")
        }
        guard let text = change.value else { return .delete(mechanism) }
        let credential = try ConfigList.credential(in: text)
        let allowed = ScramMechanism.iterations
        let iterations = credential.iterations ?? allowed.lowerBound
        guard allowed.contains(iterations) else {
            throw ToolError("Iterations must be from \(allowed.lowerBound) to \(allowed.upperBound)")
        }
        return .set(mechanism, password: credential.password, iterations: iterations)
    }

    private static func quotaChange(_ change: SettingOverride) throws -> (key: String, value: Double?) {
        guard let text = change.value else { return (change.name, nil) }
        // The value is not quoted: after a misspelt mechanism it is a password.
        guard let number = Double(text) else {
            throw ToolError("Cannot parse quota configuration value for \(change.name)")
        }
        return (change.name, number)
    }
}
