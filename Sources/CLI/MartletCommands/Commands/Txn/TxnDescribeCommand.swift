import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletRuntime

struct TxnDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe", abstract: "Show transactional ids, or the open transactions of a topic",
            discussion: """
                With --topic, the first row of each partition is the transaction that holds its last stable offset \
                back: consumers with read_committed wait at its start offset. The age of the last record is taken \
                from its timestamp, which the producer may have set.
                """,
            examples: [
                Example("one id, with the partitions of its transaction", "martlet txn describe billing-1"),
                Example("see what the consumers of a topic wait for", "martlet txn describe --topic orders"),
            ], seeAlso: ["martlet txn list", "martlet txn abort"])
    }

    @Argument(isRequired: false, valueName: "ID", help: "Transactional ids.")
    var ids: [String]
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Partition options") var scope: PartitionOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if ids.isEmpty == (scope.topic == nil) {
            throw ValidationError("give either transactional ids or --topic", hint: "'martlet txn list' shows the ids.")
        }
    }

    func run() throws {
        try ClusterSession.run(connection) { session in
            guard ids.isEmpty else { return try describeIDs(session) }
            let survey = try session.survey(scope)
            session.show(survey.rows, json: json)
            for problem in survey.problems { session.report(problem) }
            guard survey.problems.isEmpty else { throw ExitCode.failure }
            if survey.rows.isEmpty, !json { session.terminal.writeError("no open transactions\n") }
        }
    }

    private func describeIDs(_ session: ClusterSession) throws {
        let transactions = session.admin.transactions
        var hasFailed = false
        for id in ids {
            let transaction: TransactionDescription
            do {
                transaction = try session.call { transactions.describe(id, completion: $0) }
            } catch let error as ClientError where !error.isOfConnection {
                session.report(error)
                hasFailed = true
                continue
            }
            let open = try session.call { transactions.openTransactions(in: transaction.partitions, completion: $0) }
            show(transaction, open, session)
            if !open.problems.isEmpty { hasFailed = true }
        }
        if hasFailed { throw ExitCode.failure }
    }

    private func show(_ transaction: TransactionDescription, _ found: OpenTransactions, _ session: ClusterSession) {
        let open = Dictionary(grouping: found.transactions, by: \.partition)
        let now = session.eventLoop.wallTime
        session.write(
            json
                ? "\(transaction.json(open, now: now))\n"
                : transaction.text(open, now: now, session.terminal.outputStyle))
        for problem in found.problems { session.report(problem) }
    }
}
