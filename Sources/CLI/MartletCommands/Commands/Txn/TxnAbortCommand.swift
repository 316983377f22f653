import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletTextFormats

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
    @OptionGroup var output: OutputOptions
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
            let transactions = session.admin.transactions
            if let id {
                let outcome = try session.call { transactions.abort(id, completion: $0) }
                try show(outcome, session)
            } else if let topic = scope.topic, let partition = scope.partition, let startOffset {
                let outcome = try session.call {
                    transactions.abortHanging(
                        topic: topic, partition: partition, startOffset: startOffset, completion: $0)
                }
                try show(outcome, session)
            }
        }
    }

    private func show(_ outcome: AbortOutcome, _ session: ClusterSession) throws {
        func name(_ open: OpenTransaction) -> String {
            "the transaction at offset \(open.startOffset) of \(open.partition)"
        }
        switch outcome {
        case .fenced(let transaction):
            session.write(
                output.choose(
                    "fenced the producer of \(transaction.id.onOneLine), and aborted what it had not committed\n",
                    result: "aborted", ["transactionalId": .string(transaction.id)]))
        case .notOngoing(let transaction):
            let state = transaction.state.lowercasedWords.onOneLine
            throw CommandFailure(
                "\(transaction.id.onOneLine) has no ongoing transaction: its state is \(state)",
                advice: "If consumers still wait, try '\(session.hint("martlet txn find-hanging"))'.")
        case .markerWritten(let open):
            session.write(
                output.choose(
                    "aborted \(name(open))\n", result: "aborted",
                    of: open.partition.json.merging(JSON(members: ["startOffset": .integer(open.startOffset)]))))
        case .notOpen:
            throw CommandFailure(
                "no open transaction of that partition starts at that offset",
                advice: "'\(session.hint("martlet txn find-hanging"))' shows those that hang.")
        case .notHanging(let open, let owner):
            let advice = """
                A marker in one partition would abort only a part of it. To abort all of it:
                  \(session.hint("martlet txn abort \(owner.id.shellWord)"))
                """
            throw CommandFailure(
                "\(name(open)) does not hang: it belongs to \(owner.id.onOneLine)",
                advice: owner.isOngoing ? advice : "Its coordinator is ending it already.")
        }
    }
}
