import ArgumentParsing
import CommandSession
import KafkaClientCore
import RecordStreams
import Runtime
import TopicRecords

struct ConsumeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "consume", abstract: "Read records and print them",
            discussion: """
                Reads all partitions of a topic, or those given by --partition, from the position given by --from. \
                Continues as records arrive, until --count or --until-end is reached or the command is interrupted. \
                Records of one partition are in order; records of different partitions are mixed. No position is \
                stored: the next run starts at its own --from.
                With --group the command reads as a member of a consumer group: the group's members share the \
                partitions, each partition continues at the group's offset, and the offsets of printed records are \
                committed. --from applies to partitions without an offset.
                Fields of --format: {topic} {partition} {offset} {timestamp} {time} {key} {value} {headers}; \\t and \
                \\n are a tab and a line end, {{ is a brace.
                """,
            examples: [
                Example("records that arrive from now on", "martlet consume orders"),
                Example("all records that there are now", "martlet consume orders --from beginning --until-end"),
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
                Example("only what is committed", "martlet consume orders --isolation read_committed"),
                Example("share the partitions with other members of a group", "martlet consume orders --group billing"),
                Example(
                    "only the records that the group has not read yet",
                    "martlet consume orders --group billing --from beginning --until-end"),
            ], seeAlso: ["martlet produce", "martlet topic describe", "martlet group describe"])
    }

    @Argument(valueName: "TOPIC", help: "The topic to read.")
    var topic: String
    @Option(name: .long(short: "p"), valueName: "N", help: "A partition to read. (default: all)")
    var partition: [Int32]
    @Option(name: .long(short: "g"), valueName: "GROUP", help: "Read as a member of this consumer group.")
    var group: String?
    @Option(
        name: .long(short: "f"), valueName: "START",
        help: """
            Where to start: beginning, end, an offset, -N for the last N records of each partition, a time like \
            2026-11-25T20:45:56Z, or a duration like 15m for that long ago.
            """)
    var from: StartArgument = .end
    @Flag(name: .long(short: "e"), help: "End when all records that existed at the start have been read.")
    var untilEnd = false
    @Option(name: .long(short: "n"), valueName: "N", help: "End after this many records.")
    var count: Int?
    @Flag(name: .long(short: "j"), help: "Write one JSON object per line.")
    var json = false
    @Flag(name: .long(short: "d"), help: "Print keys and values that name a registered schema as JSON.")
    var decode = false
    @Flag(help: "Write only the values, without anything between them.")
    var raw = false
    @Option(valueName: "TEMPLATE", help: "Write each record in this form; see above.")
    var format: OutputTemplate?
    @Option(name: .long(short: "K"), valueName: "TEXT", help: "Write the key and this text in front of each value.")
    var keySeparator: EscapedText?
    @Option(valueName: "TEXT", help: "The text for a key or value that is null.")
    var null = ""
    @Option(
        name: .customLong("isolation", aliases: ["isolation-level"]), valueName: "LEVEL",
        help: "With read_committed, aborted records are skipped, and a partition ends at its first open transaction.")
    var isolation: IsolationArgument = .readUncommitted
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        let forms = [json, raw, format != nil, keySeparator != nil].filter { $0 }.count
        guard forms <= 1 else {
            throw ValidationError("--json, --raw, --format and --key-separator exclude each other")
        }
        if let count, count < 1 { throw ValidationError("--count must be at least 1") }
        if let negative = partition.first(where: { $0 < 0 }) {
            throw ValidationError("--partition \(negative) must be 0 or more")
        }
        if let group {
            if group.isEmpty { throw ValidationError("--group has no name") }
            if !partition.isEmpty {
                throw ValidationError("--group and --partition exclude each other: the group assigns the partitions")
            }
            if case .last = from { throw ValidationError("--from -N and --group exclude each other") }
        }
        if from == .end, untilEnd, group == nil {
            throw ValidationError(
                "--until-end with --from end reads nothing", hint: "Add --from beginning, an offset or a time.")
        }
    }

    func run() throws {
        let decoder = decode ? SchemaDecoder(warningWith: try registry.client(connection)) : nil
        try ClusterSession.run(connection, createsTopics: true) { session in
            var output = RecordOutput(format: outputFormat, null: Array(null.utf8), write: session.write)
            output.decoder = decoder
            guard let group else {
                let run = ConsumeRun(
                    session: session, topic: topic, partitions: partition, from: from, untilEnd: untilEnd, limit: count,
                    output: output, configuration: configuration)
                return run.start()
            }
            var membership = GroupConsumerConfiguration(group: group, topics: [topic])
            membership.start = from.position(nowMs: session.eventLoop.wallClockMs)
            membership.fetching = configuration
            let run = GroupConsumeRun(
                session: session, configuration: membership, untilEnd: untilEnd, limit: count, output: output)
            run.start()
        }
        if let failure = decoder?.failure { throw failure }
    }

    private var outputFormat: OutputFormat {
        if json { return .json }
        if raw { return .raw }
        if let format { return .template(format) }
        return .text(keySeparator: keySeparator?.bytes)
    }

    private var configuration: ConsumerConfiguration {
        var configuration = ConsumerConfiguration()
        configuration.isolationLevel = isolation == .readCommitted ? .readCommitted : .readUncommitted
        return configuration
    }
}

enum IsolationArgument: String, CaseIterable, ExpressibleByArgument {
    case readCommitted = "read_committed"
    case readUncommitted = "read_uncommitted"
}
