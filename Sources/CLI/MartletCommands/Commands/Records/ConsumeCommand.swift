import MartletArgumentParsing
import MartletBytes
import MartletClocks
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText
import MartletRecordStreams
import MartletRuntime
import MartletTopicRecords

struct ConsumeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "consume", abstract: "Read records and print them",
            discussion: """
                Reads all partitions of the topics, or those given by --partition, from the position given by --from. \
                Continues as records arrive, until --count or --until-end is reached or the command is interrupted. \
                Records of one partition are in order; records of different partitions are mixed. No position is \
                stored: the next run starts at its own --from.
                With --group the command reads as a member of a consumer group: the group's members share the \
                partitions, each partition continues at the group's offset, and the offsets of printed records are \
                committed. --from applies to partitions without an offset.
                A record has to meet all filters. They decode records by the schema registry, if the brokers have one. \
                A group also commits the records that they leave out. If they cannot judge a record, the status is 1, and \
                a group stops at that record.
                Records of aborted transactions are left out, and a partition is read up to its first open transaction.
                In --format, \\t and \\n are a tab and a line end, and {{ is a brace.
                """,
            examples: [
                Example("records that arrive from now on", "martlet consume orders"),
                Example("all records that there are now", "martlet consume orders --from beginning --until-end"),
                Example("the ten newest", "martlet consume orders --last 10"),
                Example("search a topic", "martlet consume orders --until-end --where customer.id=7 --grep refund"),
                Example(
                    "compare fields", #"martlet consume orders --until-end --filter 'total > 500 and status != "paid"'"#
                ),
                Example("keys that Java has written as numbers", "martlet consume counts --key-format long --json"),
                Example(
                    "one hour of several topics", "martlet consume payments 'orders.*' --from 2h --until 1h --json"),
                Example("the last ten of each partition", "martlet consume orders --from -10 --until-end"),
                Example(
                    "the last quarter of an hour, with keys", "martlet consume orders --from 15m --key-separator :"),
                Example(
                    "each record with its partition, offset and time",
                    "martlet consume orders --from beginning --format '{partition} {offset} {time} {key} {value}'"),
                Example(
                    "records since a time, one JSON object per line",
                    "martlet consume orders --from 2026-11-25T20:45:00Z --json"),
                Example("Avro, Protobuf and JSON Schema records, readable", "martlet consume orders --decode"),
                Example("aborted records too", "martlet consume orders --isolation read_uncommitted"),
                Example("share the partitions with other members of a group", "martlet consume orders --group billing"),
                Example("take one job from a queue", "martlet consume mails --share --group mailers --count 1"),
                Example(
                    "only the records that the group has not read yet",
                    "martlet consume orders --group billing --from beginning --until-end"),
            ], seeAlso: ["martlet produce", "martlet get", "martlet topic describe", "martlet group describe"])
    }

    @Argument(
        isRequired: true, valueName: "TOPIC", kind: .topic,
        help: "Names, or prefixes with * at their end for the topics that exist at the start.")
    var topics: [String]
    @Option(name: .long(short: "p"), valueName: "N", help: "A partition to read. (default: all)")
    var partition: [Int32]
    @Option(name: .long(short: "g"), valueName: "GROUP", kind: .group, help: "Read as a member of this consumer group.")
    var group: String?
    @Flag(help: "The group is a share group. Its settings say where it begins, and whether it reads aborted records.")
    var share = false
    @Option(valueName: "TYPE", help: "How --share acknowledges the records that it has printed.")
    var acknowledge: AcknowledgeArgument = .accept
    @Option(valueName: "TEXT", help: "Why --share rejects or releases the records, for their dead letters.")
    var reason: String?
    @Option(
        name: .long(short: "f"), valueName: "START",
        help: """
            Where to start: beginning, end, an offset, -N for the last N records of each partition, a time like \
            2026-11-25T20:45:56Z, or a duration like 15m for that long ago. Without --group, a time also leaves out \
            later records with an earlier timestamp. (default: end; without --group, beginning for --until-end, --until and --last)
            """)
    var from: StartArgument?
    @Flag(name: .long(short: "e"), help: "End when all records that existed at the start have been read.")
    var untilEnd = false
    @Option(
        valueName: "TIME",
        help: "Like --until-end, but print only the records with a timestamp before this time.")
    var until: PastTimeArgument?
    @Option(
        valueName: "N", help: "Print the N records with the newest timestamps in all partitions, oldest first, and end."
    )
    var last: Int?
    @Option(name: .long(short: "n"), valueName: "N", help: "End after this many records.")
    var count: Int?
    @Option(
        name: .customLong("isolation", aliases: ["isolation-level"]), valueName: "LEVEL",
        help:
            "With read_uncommitted, records of aborted and open transactions are printed too. (default: read_committed)"
    )
    var isolation: IsolationArgument?
    @OptionGroup(title: "Filters") var filters: FilterOptions
    @OptionGroup(title: "Output options") var format: RecordFormatOptions
    @OptionGroup(title: "Output options") var binary: BinaryFormatOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count must be at least 1") }
        if let last, last < 1 { throw ValidationError("--last must be at least 1") }
        if last != nil, count != nil { throw ValidationError("--last and --count exclude each other") }
        if let wrong = topics.first(where: { $0.dropLast().contains("*") }) {
            throw ValidationError("'\(wrong)' is no pattern: give a name, or a prefix with * at its end")
        }
        if let negative = partition.first(where: { $0 < 0 }) {
            throw ValidationError("--partition \(negative) must be 0 or more")
        }
        try validateSharing()
        if let group {
            if group.isEmpty { throw ValidationError("--group has no name") }
            if !partition.isEmpty {
                throw ValidationError("--group and --partition exclude each other: the group assigns the partitions")
            }
            if last != nil || until != nil { throw ValidationError("--group excludes --last and --until") }
            if case .last = from { throw ValidationError("--from -N and --group exclude each other") }
        }
        if from == .end, isBounded, group == nil {
            throw ValidationError(
                "with --from end, --until-end, --until or --last reads nothing",
                hint: "Add --from beginning, an offset or a time.")
        }
    }

    func run() throws {
        let decoder = try format.decoder(registry, connection)
        let now = WallTime.current()
        // A group has to get every record after its position.
        let times = try group == nil ? TimeRange(from: from?.position(now: now), until: until, now: now) : .all
        let filter =
            filters.isEmpty && times == .all
            ? nil
            : try filters.filter(times: times, formats: binary.formats, registry: registry, connection: connection)
        if !isBounded, group == nil {
            filter?.onFirstUnjudged = {
                Terminal.current().warn("leaving out records that cannot be judged, the first at \($0)")
            }
        }
        // An interrupt is the usual end of a search that follows the topic.
        defer {
            filter?.unjudged.report()
            filter?.warnOfMissingFields()
        }
        var heldRecords: HeldRecordsWatch?
        defer { withExtendedLifetime(heldRecords) {} }
        try ClusterSession.run(connection, createsTopics: true) { session in
            var output = format.output(decoder: RecordDecoder(schemas: decoder, formats: binary.formats), session)
            output.filter = filter
            let partitions = try session.findPartitions(of: topics, numbers: partition)
            let names = Set(partitions.map(\.topic)).sorted()
            if isolationLevel == .readCommitted, !isBounded, !share {
                heldRecords = session.watchHeldRecords(of: Set(names), numbers: partition)
            }
            guard let group else { return try read(partitions, now: now, to: output, session) }
            if share {
                return try ShareConsumeRun(
                    session: session, group: group, topics: names, type: acknowledge.type, reason: reason,
                    limit: count, output: output
                ).run()
            }
            var membership = GroupConsumerConfiguration(group: group, topics: names)
            membership.start = (from ?? .end).position(now: now)
            membership.fetching = configuration
            membership.fetching.offsetReset = membership.start
            try session.refuseTimeAsOffset(from, in: partitions)
            let member = GroupConsumeRun(session: session, configuration: membership, limit: count, output: output)
            if untilEnd { try member.run(untilEndOf: partitions) } else { try member.run() }
        }
        if let failure = decoder?.failure ?? filter?.decoder.schemas?.failure { throw failure }
        if let filter, filter.unjudged.count > 0 { throw ExitCode.failure }
    }

    private func validateSharing() throws {
        if acknowledge != .accept, !share { throw ValidationError("--acknowledge needs --share") }
        if reason != nil, acknowledge == .accept {
            throw ValidationError("--reason needs --acknowledge reject or release")
        }
        if share, group == nil { throw ValidationError("--share needs --group") }
        guard share, from != nil || untilEnd || isolation != nil || !filters.isEmpty else { return }
        throw ValidationError(
            "--share excludes --from, --until-end, --isolation and filters",
            hint: "Set the group's share.auto.offset.reset or share.isolation.level, and end with --count.")
    }

    private var isBounded: Bool { untilEnd || until != nil || last != nil }

    private var isolationLevel: IsolationLevel { isolation?.level ?? .readCommitted }

    private func read(_ partitions: [TopicPartition], now: WallTime, to output: RecordOutput, _ session: ClusterSession)
        throws
    {
        let start = from ?? (isBounded ? .beginning : .end)
        let level = isolationLevel
        let bounds = try ReadingBounds.lookUp(
            partitions, from: start, now: now, hasEnd: isBounded, isolationLevel: level, session)
        guard let last else {
            return try ConsumeRun(
                session: session, bounds: bounds, limit: count, output: output, configuration: configuration
            ).run(readsAddedPartitions: partition.isEmpty && !isBounded)
        }
        try session.writeNewest(last, in: bounds, isolationLevel: level, to: output)
    }

    private var configuration: ConsumerConfiguration {
        var configuration = ConsumerConfiguration()
        configuration.isolationLevel = isolationLevel
        // Ends that were looked up at the start would mean nothing in another log.
        let hasFixedEnds = isBounded && group == nil
        configuration.resumesAfterTruncation = !hasFixedEnds
        configuration.rereadsReplacedLogs = !hasFixedEnds
        return configuration
    }
}

enum IsolationArgument: String, CaseIterable, ExpressibleByArgument {
    case readCommitted = "read_committed"
    case readUncommitted = "read_uncommitted"

    var level: IsolationLevel { self == .readCommitted ? .readCommitted : .readUncommitted }
}

enum AcknowledgeArgument: String, CaseIterable, ExpressibleByArgument {
    case accept
    case release
    case reject

    var type: AcknowledgeType { self == .accept ? .accept : self == .release ? .release : .reject }
}
