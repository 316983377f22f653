import MartletAdminCore
import MartletArgumentParsing
import MartletAuthorization
import MartletCommandSession
import MartletMetadata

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
            try session.alterQuotas(of: target.entity, quotas.map { ($0.key, $0.value) })
            for quota in quotas { session.report(quota: quota.key, value: quota.value, of: target.entity, output) }
            let names = [target.user, target.clientId].compactMap { $0 }
            session.warn(names.compactMap(Misspelling.init(ofName:)).map { "this quota may limit nobody. \($0)" })
            if let user = target.user { try session.noteIfUnknown(.user(user)) }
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
