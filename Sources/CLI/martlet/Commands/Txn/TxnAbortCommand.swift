import Admin
import ArgumentParsing
import CommandSession
import PlainText

struct TxnAbortCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "abort", abstract: "Abort an open or a hanging transaction",
            discussion: """
                With a transactional id, its producer is fenced and has to be started again. The coordinator aborts \
                the transaction that is open at that moment, in all its partitions. An id without an ongoing \
                transaction is left alone, and the status is 1.
                With --topic, --partition and --start-offset, an abort marker is written to that partition only. This \
                is refused unless the transaction hangs, because its other partitions could still be committed.
                """,
            examples: [
                Example("the transaction of an id", "martlet txn abort billing-1"),
                Example("a hanging transaction", "martlet txn abort --topic orders --partition 0 --start-offset 1200"),
            ], seeAlso: ["martlet txn list", "martlet txn find-hanging"])
    }

    @Argument(valueName: "ID", help: "The transactional id.")
    var id: String?
    @Option(valueName: "OFFSET", help: "The offset of the hanging transaction's first record.")
    var startOffset: Int64?
    @OptionGroup(title: "Partition options") var scope: PartitionOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if id == "" { throw ValidationError("the transactional id is empty") }
        let given = [scope.topic != nil, scope.partition != nil, startOffset != nil]
        guard given.allSatisfy({ $0 == (id == nil) }) else {
            throw ValidationError("give either a transactional id, or --topic, --partition and --start-offset")
        }
    }

    func run() throws {
        try ClusterSession.run(connection) { session in
            guard let id else { return session.survey(scope) { abortHanging($0, session) } }
            session.admin.transactions.describe(id, completion: session.orFail { fence($0, session) })
        }
    }

    private func fence(_ transaction: TransactionDescription, _ session: ClusterSession) {
        let id = transaction.id.printable
        guard transaction.isOngoing else {
            return refuse(
                "\(id) has no ongoing transaction: its state is \(transaction.state.lowercasedWords.printable)",
                "If consumers still wait, try '\(session.hint("martlet txn find-hanging"))'.", session)
        }
        let fenced = session.orFail { (_: Void) in
            session.write("fenced the producer of \(id), and aborted what it had not committed\n")
            session.finish()
        }
        session.admin.transactions.fenceProducer(of: transaction, completion: fenced)
    }

    private func abortHanging(_ survey: TransactionSurvey, _ session: ClusterSession) {
        if let problem = survey.problems.first { return session.fail(problem) }
        guard let row = survey.rows.first(where: { $0.open.startOffset == startOffset }) else {
            return refuse(
                "no open transaction of that partition starts at that offset",
                "'\(session.hint("martlet txn find-hanging"))' shows those that hang.", session)
        }
        let name = "the transaction at offset \(row.open.startOffset) of \(row.open.partition)"
        if !row.isHanging, let owner = row.owner {
            let advice = """
                A marker in one partition would abort only a part of it. To abort all of it:
                  \(session.hint("martlet txn abort \(owner.id.shellWord)"))
                """
            return refuse(
                "\(name) does not hang: it belongs to \(owner.id.printable)",
                owner.isOngoing ? advice : "Its coordinator is ending it already.", session)
        }
        let written = session.orFail { (_: Void) in
            session.write("aborted \(name)\n")
            session.finish()
        }
        session.admin.transactions.writeAbortMarker(for: row.open, completion: written)
    }

    private func refuse(_ reason: String, _ advice: String, _ session: ClusterSession) {
        session.terminal.writeError("\(session.terminal.errorStyle.red("error")): \(reason)\n\(advice)\n")
        session.finish(.failure)
    }
}
