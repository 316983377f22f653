import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletTextFormats

struct QuotaSetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "set", abstract: "Set quotas",
            discussion: "Quotas take effect at once. If one of them is refused, none is set.",
            examples: [
                Example(
                    "limit a client id to a megabyte per second",
                    "martlet quota set --client-id batch producer_byte_rate=1MiB"),
                Example(
                    "limit a user to half of a thread's time", "martlet quota set --user ann request_percentage=50"),
                Example(
                    "limit one client id of a user",
                    "martlet quota set --user ann --client-id batch consumer_byte_rate=524288"),
                Example(
                    "limit each address to ten new connections per second",
                    "martlet quota set --default-ip connection_creation_rate=10"),
            ], seeAlso: ["martlet quota get", "martlet quota unset"])
    }

    @Argument(isRequired: true, valueName: "KEY=NUMBER", help: "Quotas and their values.")
    var quotas: [QuotaArgument]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Whose quotas") var target: QuotaEntityOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws { try target.requireEntity() }

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.alterQuotas(of: target.entity, quotas.map { ($0.key, $0.value) }, output)
        }
    }
}

/// A quota of the form `KEY=NUMBER`.
struct QuotaArgument: ExpressibleByArgument {
    let key: String
    let value: Double

    init(argument: String) throws(InvalidArgument) {
        let pair = try SettingArgument(argument: argument)
        guard let number = Double(pair.value), number.isFinite, number >= 0 else {
            throw InvalidArgument("must be KEY=NUMBER")
        }
        key = pair.key
        value = number
    }

    var argumentText: String { "\(key)=\(value.quotaText)" }
}

extension ClusterSession {
    /// Changes quotas, prints the changes, and ends the command.
    func alterQuotas(of entity: QuotaEntity, _ changes: [(key: String, value: Double?)], _ output: OutputOptions) {
        client.admin.quotas.alter(of: entity, changes) { result in
            switch result {
            case .failure(let error): self.fail(error)
            case .success:
                for change in changes {
                    let what = change.value.map { "set \(change.key)=\($0.quotaText)" } ?? "unset \(change.key)"
                    let value = change.value.map { JSON.number($0.quotaText) } ?? .null
                    self.write(
                        output.choose(
                            "\(what) for \(entity.text)\n", result: value == .null ? "unset" : "set",
                            ["entity": entity.json, "name": .string(change.key), "value": value]))
                }
                guard case let user?? = entity[.user], changes.contains(where: { $0.value != nil }) else {
                    return self.finish()
                }
                self.noteIfUnknown(.user(user)) { self.finish() }
            }
        }
    }
}
