import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText

struct QuotaGetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "get", abstract: "Show quotas",
            discussion:
                "Shows the quotas that name this user, client id or address. Without options, shows all quotas.",
            examples: [
                Example("all quotas", "martlet quota get"),
                Example("the quotas of a user, also those for single client ids", "martlet quota get --user ann"),
                Example("one JSON object per line", "martlet quota get --json"),
            ], seeAlso: ["martlet quota set"])
    }

    @OptionGroup(title: "Whose quotas") var target: QuotaEntityOptions
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let quotas = try session.call { session.admin.quotas.find(target.entity, completion: $0) }
            show(quotas.sorted { $0.entity.text < $1.entity.text }, session)
        }
    }

    private func show(_ quotas: [DescribedQuotas], _ session: ClusterSession) {
        if json {
            session.write(quotas.jsonLines)
        } else if quotas.isEmpty {
            session.terminal.writeError("no quota is set\n")
        } else {
            var table = TextTable(["for", "quota", "value"], overflow: .wrap)
            for entry in quotas {
                for (key, value) in entry.values.sorted(by: { $0.key < $1.key }) {
                    table.append([entry.entity.text, key, value.quotaText])
                }
            }
            session.write(table.fitted)
        }
    }
}
