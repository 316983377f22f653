import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText

struct QuotaUnsetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "unset", abstract: "Remove quotas",
            discussion: """
                A more general quota may apply to the clients afterwards; 'martlet quota get' shows all quotas. The status \
                is 1 if one of the quotas was not set.
                """,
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
            let stored = try session.alterQuotas(of: target.entity, keys.map { ($0, nil) })
            try showRemoval(from: stored, session)
        }
    }

    private func showRemoval(from stored: [DescribedQuotas], _ session: ClusterSession) throws {
        var status = ExitCode.success
        for key in keys {
            if stored.contains(where: { $0.values[key] != nil }) {
                session.report(quota: key, value: nil, of: target.entity, output)
            } else {
                session.terminal.writeError("there is no quota \(key) for \(target.entity.text.onOneLine)\n")
                status = .failure
            }
            if stored.contains(where: { $0.origins[key] != nil }) {
                session.terminal.warn("a mirror may set \(key) again, unless you remove it at the source")
            }
        }
        try status.throwUnlessSuccess()
    }
}
