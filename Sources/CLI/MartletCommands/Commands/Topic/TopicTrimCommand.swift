import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText
import MartletRecordStreams
import MartletRuntime
import MartletServerAdmin

struct TopicTrimCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "trim", abstract: "Delete the oldest records of a topic",
            discussion: """
                The topic, its settings and the offsets of the other records stay. This cannot be undone. On a terminal \
                the command asks first. If a rule for topics keeps one of the records, nothing is deleted, and --dry-run fails too.
                """,
            examples: [
                Example("how many records are older than a week", "martlet topic trim orders --before 7d --dry-run"),
                Example("the start of one partition", "martlet topic trim orders --before-offset 1000 --partition 0"),
                Example("empty a topic", "martlet topic trim orders --all"),
            ], seeAlso: ["martlet topic describe", "martlet topic delete"])
    }

    @Argument(valueName: "TOPIC", kind: .topic, help: "The name of the topic.")
    var topic: String
    @Option(valueName: "N", help: "Delete the records before this offset.")
    var beforeOffset: Int64?
    @Option(
        valueName: "TIME", help: "Delete the records before a time like 2026-11-25T20:45:56Z, or 7d for that long ago.")
    var before: PastTimeArgument?
    @Flag(help: "Delete all records.")
    var all = false
    @Option(name: .long(short: "p"), valueName: "N", help: "A partition to trim. (default: all)")
    var partition: [Int32]
    @Flag(help: "Only show what would be deleted.")
    var dryRun = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard [beforeOffset != nil, before != nil, all].count(where: \.self) == 1 else {
            throw ValidationError("give one of --before-offset, --before and --all")
        }
        if let beforeOffset, beforeOffset < 0 { throw ValidationError("--before-offset must be 0 or more") }
    }

    func run() throws {
        let selection = PartitionSelection(topic: topic, partitions: partition.isEmpty ? nil : partition)
        let limit = beforeOffset.map { " before offset \($0)" } ?? before.map { " older than \($0.argumentText)" } ?? ""
        if !dryRun {
            try confirmation.confirmDeletion(
                of: "all records of \(selection.argumentText)\(limit)", at: connection.bootstrap.argumentText)
        }
        try ClusterSession.run(connection) { session in
            let moves = try planTrim(of: selection, session)
            if before != nil { try checkAges(in: moves, session) }
            if !dryRun { try session.call { session.admin.topics.trim(by: moves, completion: $0) } }
            show(moves, session)
        }
    }

    private func planTrim(of selection: PartitionSelection, _ session: ClusterSession) throws -> [OffsetMove] {
        let position = newStart(now: session.eventLoop.wallTime)
        do {
            return try session.call {
                session.admin.topics.planTrim(of: selection, before: { _ in position }, completion: $0)
            }
        } catch let error as ClientError where error.code == .broker(.offsetOutOfRange) {
            throw CommandFailure(
                error.message, advice: "Nothing is deleted. --partition chooses partitions, --all empties them.")
        }
    }

    private func checkAges(in moves: [OffsetMove], _ session: ClusterSession) throws {
        do {
            try session.call { session.admin.topics.checkAges(in: moves, completion: $0) }
        } catch let error as ClientError {
            throw CommandFailure(error.message, advice: "Nothing is deleted. --before-offset trims by offset.")
        }
    }

    private func newStart(now: WallTime) -> StartPosition {
        if let beforeOffset { return .offset(beforeOffset) }
        if let before { return .notOlderThan(before.milliseconds(now: now)) }
        return .latest
    }

    private func show(_ moves: [OffsetMove], _ session: ClusterSession) {
        func count(_ move: OffsetMove) -> Int64 { move.to - (move.from ?? move.to) - move.skippedCount }
        var table = TextTable(["partition", "old start", "new start", "offsets"])
        for move in moves {
            table.append(["\(move.partition.partition)", Cell.offset(move.from), "\(move.to)", grouped(count(move))])
        }
        let summary =
            "\(dryRun ? "would delete" : "deleted") \(countedByOffsets(moves.sum(count), "record")) of \(topic)\n"
        session.write(output.json ? moves.jsonLines : table.fitted + summary)
    }
}
