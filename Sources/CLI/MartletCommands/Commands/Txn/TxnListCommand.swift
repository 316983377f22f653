import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletRuntime

struct TxnListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List open transactions, the oldest first",
            examples: [
                Example("open transactions", "martlet txn list"),
                Example("all transactional ids, as JSON", "martlet txn list --all --json"),
            ], seeAlso: ["martlet txn describe", "martlet txn find-hanging"])
    }

    @Flag(name: .long(short: "a"), help: "Also list transactional ids without an open transaction.")
    var all = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let found = try session.call { session.admin.transactions.describeAll(all ? .all : .open, completion: $0) }
            show(found, session)
        }
    }

    private func show(_ found: [TransactionDescription], _ session: ClusterSession) {
        let now = session.eventLoop.wallTime
        let transactions = found.filter { all || $0.startTimeMs != nil }
            .sorted { ($0.startTimeMs ?? .max, $0.id) < ($1.startTimeMs ?? .max, $1.id) }
        if json {
            session.write(transactions.map { "\($0.json(now: now))\n" }.joined())
        } else if transactions.isEmpty {
            session.terminal.writeError(
                all ? "no transactional ids\n" : "no open transactions; --all lists idle ids too\n")
        } else {
            var table = TextTable(["transactional id", "state", "open for", "partitions", "client", "host"])
            for each in transactions {
                table.append([
                    each.id, each.state.lowercasedWords, each.ageText(now: now), each.partitionsText,
                    each.clientId ?? "-", each.clientHost ?? "-",
                ])
            }
            session.write(table.fitted)
        }
    }
}
