import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletClocks
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRecordStreams
import MartletRuntime
import MartletTextFormats
import MartletTopicRecords

struct ReplayCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "replay", abstract: "Write chosen records of a topic to a topic again",
            discussion: """
                Without --execute it only shows what it would write. It copies the keys, values and headers of the committed \
                records that exist at the start. The copies get the present time, and the partition of their key; within one \
                topic, a key stays in its partition. The source stays as it is, so a second run writes them again.
                A record has to meet all filters. They decode records by the schema registry, if the brokers have one. \
                If they cannot judge a record, the other matches are still written, and the status is 1.
                """,
            examples: [
                Example("see the dead letters of one day", "martlet replay orders.dlq orders --from 1d"),
                Example("retry some of them", "martlet replay orders.dlq orders --header error=timeout --execute"),
                Example("two records", "martlet replay orders.dlq orders --record 0:17 --record 2:5 --execute"),
            ], seeAlso: ["martlet consume", "martlet topic trim"])
    }

    @Argument(valueName: "SOURCE", kind: .topic, help: "The topic to read.")
    var source: String
    @Argument(valueName: "TARGET", kind: .topic, help: "The topic to write to. It must exist.")
    var target: String
    @Option(name: .long(short: "p"), valueName: "N", help: "A partition to read. (default: all)")
    var partition: [Int32]
    @Option(name: .long(short: "f"), valueName: "START", help: "Where to start, as for 'martlet consume'.")
    var from: StartArgument = .beginning
    @Option(valueName: "TIME", help: "Only records with a timestamp before this time.")
    var until: PastTimeArgument?
    @Option(valueName: "PARTITION:OFFSET", help: "Only this record.")
    var record: [RecordArgument]
    @Option(valueName: "LEVEL", help: "With read_uncommitted, records of aborted and open transactions are copied too.")
    var isolation: IsolationArgument = .readCommitted
    @OptionGroup var mode: ExecutionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Filters") var filters: FilterOptions
    @OptionGroup(title: "Filters") var binary: BinaryFormatOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    private var offsets: [Int32: Set<Int64>] {
        Dictionary(grouping: record, by: \.partition).mapValues { Set($0.map(\.offset)) }
    }

    func run() throws {
        let now = WallTime.current()
        let times = try TimeRange(from: from.position(now: now), until: until, now: now)
        let filter = try filters.filter(
            offsets: record.isEmpty ? nil : offsets, times: times, formats: binary.formats, registry: registry,
            connection: connection)
        defer { filter.warnOfMissingFields() }
        try ClusterSession.run(connection) { session in
            _ = try session.call {
                session.admin.topics.find(PartitionSelection(topic: target, partitions: nil), completion: $0)
            }
            let selection = try select(session, now: now)
            let replay = ReplayRun(
                selection, filter, isolationLevel: isolation.level, to: mode.execute ? target : nil, session)
            let outcome = try replay.run()
            show(outcome, session)
            try outcome.status.throwUnlessSuccess()
        }
    }

    private func select(_ session: ClusterSession, now: WallTime) throws -> RecordSelection {
        let numbers = partition.isEmpty ? Array(offsets.keys) : partition
        let selection = PartitionSelection(topic: source, partitions: numbers.isEmpty ? nil : numbers)
        let partitions = try session.call { session.admin.topics.find(selection, completion: $0) }
        let id = session.client.metadata.topics[source]?.id ?? .zero
        let bounds = try ReadingBounds.lookUp(
            partitions, from: from, now: now, hasEnd: true, isolationLevel: isolation.level, session)
        var records = RecordSelection(topic: source, topicID: id, ranges: bounds.ranges, unavailable: [])
        records.setLeaderEpochs(from: session.client.metadata)
        return records
    }

    private func show(_ outcome: ReplayRun.Outcome, _ session: ClusterSession) {
        var text = outcome.preview.isEmpty ? "" : outcome.preview.fitted
        text += "\(mode.execute ? "replayed" : "would replay") \(grouped(outcome.matches)) of "
        text += "\(counted(outcome.scanned, "record")) from \(source) to \(target)\n"
        let isComplete = outcome.status == .success
        session.write(
            output.choose(
                text, result: !isComplete ? "incomplete" : mode.execute ? "replayed" : "planned",
                [
                    "source": .string(source), "target": .string(target), "records": .integer(outcome.matches),
                    "scanned": .integer(outcome.scanned), "deleted": .integer(outcome.deleted),
                    "unjudged": outcome.unjudged.json, "undecoded": .integer(outcome.unjudged.count),
                ]))
        let gaps = [
            ("offsets that were deleted before they were read", Int(outcome.deleted)),
            (
                "records of --record that are missing or do not match",
                isComplete ? offsets.values.sum(\.count) - outcome.matches : 0
            ),
        ]
        session.warn(gaps.filter { $1 > 0 }.map { "\($0): \(grouped($1))" })
        outcome.unjudged.report()
        if mode.execute {
            for (partition, range) in outcome.rest.sorted(by: { $0.key < $1.key }) {
                session.terminal.writeError(
                    "left to replay: --partition \(partition.partition) --from \(range.lowerBound)\n")
            }
        } else if outcome.matches > 0 {
            session.terminal.writeError("nothing was written; add --execute to do it\n")
        }
    }
}

/// `PARTITION:OFFSET`
struct RecordArgument: ExpressibleByArgument {
    let partition: Int32
    let offset: Int64

    init(argument: String) throws(InvalidArgument) {
        let parts = argument.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let partition = Int32(parts[0]), let offset = Int64(parts[1]), partition >= 0,
            offset >= 0
        else { throw InvalidArgument("must be PARTITION:OFFSET, such as 0:17") }
        self.partition = partition
        self.offset = offset
    }

    var argumentText: String { "\(partition):\(offset)" }
}
