import MartletArgumentParsing
import MartletCommandSession

struct QuotaUnsetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "unset", abstract: "Remove quotas",
            discussion:
                "A more general quota may apply to the clients afterwards; 'martlet quota get' shows all quotas.",
            examples: [
                Example("the quota of a client id", "martlet quota unset --client-id batch producer_byte_rate"),
                Example(
                    "the quota of users without one of their own",
                    "martlet quota unset --default-user request_percentage"),
            ], seeAlso: ["martlet quota get", "martlet quota set"])
    }

    @Argument(isRequired: true, valueName: "KEY", help: "Names of quotas.")
    var keys: [String]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Whose quotas") var target: QuotaEntityOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws { try target.requireEntity() }

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.alterQuotas(of: target.entity, keys.map { ($0, nil) }, output)
        }
    }
}
