import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRecordStreams
import MartletRecords
import MartletRegistryProtocol
import MartletRuntime
import MartletSchemaRegistry
import MartletTopicRecords

struct ProduceCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "produce", abstract: "Write each line of the input as a record",
            discussion: """
                Reads lines from standard input until it ends, and waits until all of them are written. Records are \
                written once and in order, even if a broker fails meanwhile (unless --no-idempotent is given). If a \
                record cannot be written, no later record is written to its partition; the command prints the reason \
                and the first line that was not written, and ends with status 1. Temporary errors, such as a full \
                disk, are retried until --delivery-timeout. --timeout limits only the wait for the cluster's first \
                response.
                The input is text in UTF-8, with or without a byte order mark and carriage returns; --binary takes any \
                bytes. An empty line is an empty value, and is skipped where a line needs a key or JSON.
                A JSON line is an object with "value", and optionally "key", "partition", "timestamp" and "headers", \
                as printed by 'martlet consume --json'. Times are as for --timestamp. "deliverAt" or "delayMs" give it a time \
                of its own, as --delay does. Bytes that are not text are given as "valueBase64" and \
                "keyBase64". A value that is not a string is written as its JSON text. What 'martlet consume \
                --decode' has marked with "valueSchema" or "keySchema" is encoded with its schema again. If \
                that would change it, the line has its bytes as "valueOriginal" or "keyOriginal", and an edit is refused.
                With --transactional-id all input is one transaction: it is committed when the input ends, and aborted \
                after an error or Ctrl-C. The input also ends when a program that writes to the pipe fails. Status 3 \
                means that no broker confirmed the commit, so that it may or may not have happened.
                """,
            examples: [
                Example("one record", "echo hello | martlet produce greetings"),
                Example(
                    "lines with a key and a value",
                    "printf 'ann:1\\nbob:2\\n' | martlet produce points --key-separator :"),
                Example(
                    "a record in Avro, Protobuf or JSON Schema, as the registry says",
                    #"echo '{"page": "/"}' | martlet produce views --schema views-value"#),
                Example(
                    "add a header, and compress", "martlet produce logs --header host=web-1 --codec zstd < access.log"),
                Example(
                    "copy all records of one topic to another",
                    "martlet consume a --from beginning --until-end --json | martlet produce b --json --repartition"),
                Example("all lines or none", "martlet produce orders --transactional-id import < orders.txt"),
            ], seeAlso: ["martlet consume", "martlet topic create", "martlet txn"])
    }

    @Argument(valueName: "TOPIC", kind: .topic, help: "The topic to write to.")
    var topic: String
    @Option(
        name: .long(short: "K"), valueName: "TEXT",
        help: "The text between key and value in a line; \\t is a tab. Without this option, records have no key.")
    var keySeparator: EscapedText?
    @Option(name: .long(short: "k"), valueName: "TEXT", help: "The key of every record.")
    var key: String?
    @Flag(name: .long(short: "j"), help: "Read each line as a JSON object.")
    var json = false
    @Flag(help: "Keep every byte of a line up to its line feed, also carriage returns and what is not text.")
    var binary = false
    @Option(
        name: .long(short: "s"), valueName: "SUBJECT[@VERSION]",
        help: "Read each value as JSON, and write it with this registered schema; mostly TOPIC-value.")
    var schema: VersionArgument?
    @Option(valueName: "SUBJECT[@VERSION]", help: "The same for keys; mostly TOPIC-key.")
    var keySchema: VersionArgument?
    @Option(
        valueName: "NAME",
        help: "The message of a Protobuf --schema. (default: the one that a line names, or the first)")
    var message: String?
    @Option(
        name: .customLong("header", short: "H"), valueName: "KEY=VALUE", help: "A header of every record.")
    var headers: [KeyValueArgument]
    @Option(name: .long(short: "p"), valueName: "N", help: "The partition. Without this option, the key determines it.")
    var partition: Int32?
    @Flag(help: "Ignore the partitions in JSON lines, and let the key determine them.")
    var repartition = false
    @Option(
        valueName: "TIME", help: "The time of every record: milliseconds since 1970, or like 2026-11-25T20:45:56Z.")
    var timestamp: TimeArgument?
    @Option(
        valueName: "DURATION",
        help: """
            Delay the delivery by this duration, like 5s or 10m. Share groups wait for it, and make the record a \
            dead letter if the topic's retention is shorter. Consumer groups ignore it.
            """)
    var delay: DurationArgument?
    @Option(valueName: "TEXT", help: "A value that is this text is written as a tombstone (null).")
    var null: String?
    @Option(name: .long(short: "z"), valueName: "CODEC", help: "Compression.")
    var codec: CodecArgument = .none
    @Option(valueName: "N", help: "The level of the codec.")
    var level: Int?
    @Option(help: "Which replicas must have a record before it counts as written: all in sync, the leader, none.")
    var acks: AcksArgument = .all
    @Flag(inversion: .prefixedNo, help: "Have brokers detect batches that are sent twice.")
    var idempotent = true
    @Option(unit: .milliseconds, help: "How long a batch waits for more records.")
    var linger: Int = 5
    @Option(unit: .bytes, help: "The size at which a batch is sent, before compression.")
    var batchSize: Int = 65_536
    @Option(
        unit: .bytes,
        help: "The maximum size of a request, and so of a record. The topic's max.message.bytes is a limit, too.")
    var maxRequestSize: Int = 1_048_576
    @Option(unit: .seconds, help: "How long to try to write a record.")
    var deliveryTimeout: Int = 120
    @Flag(name: .long(short: "q"), help: "Print no notes, and no summary at the end.")
    var quiet = false
    @OptionGroup(title: "Transaction options") var transaction: TransactionOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if json, keySeparator != nil { throw ValidationError("--json and --key-separator exclude each other") }
        if json, key != nil { throw ValidationError("--json and --key exclude each other") }
        if key != nil, keySeparator != nil { throw ValidationError("--key and --key-separator exclude each other") }
        if message != nil, schema == nil { throw ValidationError("--message needs --schema") }
        if transaction.transactionalId != nil, !idempotent || acks != .all {
            throw ValidationError("--transactional-id needs --acks all and --idempotent")
        }
        if let partition, partition < 0 { throw ValidationError("--partition must be 0 or more") }
        guard (1_024...Int(Int32.max)).contains(maxRequestSize) else {
            throw ValidationError("--max-request-size must be from 1024 to \(Int32.max)")
        }
        guard (1...Int(Int32.max)).contains(deliveryTimeout) else {
            throw ValidationError("--delivery-timeout must be from 1 to \(Int32.max)")
        }
        guard (0..<1 << 50).contains(delay?.milliseconds ?? 0) else { throw ValidationError("--delay is out of range") }
        guard linger >= 0 else { throw ValidationError("--linger must be 0 or more") }
        guard (1...1 << 20).contains(batchSize) else { throw ValidationError("--batch-size must be from 1 to 1048576") }
        if let level, !codec.compression.allows(level: level) {
            let levels = codec.compression.levels.map { "\($0.lowerBound) to \($0.upperBound)" }
            throw ValidationError(
                "--level \(level) is not one of \(codec.rawValue)'s", hint: levels.map { "It has \($0)." })
        }
    }

    func run() throws {
        var parser = parser
        parser.delayMs = delay?.milliseconds
        if delay != nil, !quiet {
            Terminal.current().writeError(
                "note: the delay is for share groups; consumer groups ignore it\n"
            )
        }
        if schema != nil || keySchema != nil {
            let client = try registry.client(connection)
            parser.encoders[.key] = try keySchema.map {
                try SchemaEncoder(subject: $0.subject, version: $0.version, message: nil, client)
            }
            parser.encoders[.value] = try schema.map {
                try SchemaEncoder(subject: $0.subject, version: $0.version, message: message, client)
            }
        }
        let messages = ProduceRun.Messages(
            isQuiet: quiet, prompt: nil, requestSizeOption: "--max-request-size",
            deliveryTimeoutOption: "--delivery-timeout")
        try ClusterSession.run(connection, createsTopics: true) { session in
            try ProduceRun(
                session: session, parser: parser, encoding: binary ? .exactBytes : .text,
                configuration: producerConfiguration,
                commitEvery: transaction.commitEvery, messages: messages,
                findRegistry: { registry.findClient(connection, in: session, completion: $0) }
            ).run()
        }
    }

    private var parser: RecordParser {
        RecordParser(
            topic: topic, input: json ? .json : .text(keySeparator: keySeparator?.bytes),
            key: key.map { Array($0.utf8) }, partition: partition, ignoresPartitions: repartition,
            timestamp: timestamp?.milliseconds,
            headers: headers.map { RecordHeader(key: $0.key, value: Array($0.value.utf8)) },
            nullText: null.map { Array($0.utf8) })
    }

    private var producerConfiguration: ProducerConfiguration {
        var configuration = ProducerConfiguration()
        configuration.acks = acks.acknowledgement
        // Idempotence requires acks=all.
        configuration.isIdempotent = idempotent && acks == .all
        configuration.compression = codec.compression
        configuration.compressionLevel = level
        configuration.linger = .milliseconds(Int64(linger))
        configuration.batchSize = batchSize
        configuration.maximumRequestSize = maxRequestSize
        configuration.stopsAtFirstLoss = true
        configuration.deliveryTimeout = .seconds(Int64(deliveryTimeout))
        configuration.metadataTimeout = .seconds(Int64(connection.timeout))
        configuration.transactionalId = transaction.transactionalId
        if let seconds = transaction.transactionTimeout { configuration.transactionTimeout = .seconds(Int64(seconds)) }
        return configuration
    }
}

enum CodecArgument: String, CaseIterable, ExpressibleByArgument {
    case none, gzip, snappy, lz4, zstd

    var compression: Compression { Compression(name: rawValue) ?? .none }
}

enum AcksArgument: String, CaseIterable, ExpressibleByArgument {
    case all
    case leader = "1"
    case none = "0"

    var acknowledgement: ProducerConfiguration.Acknowledgement {
        switch self {
        case .all: .all
        case .leader: .leader
        case .none: .none
        }
    }
}

/// Text with `\t`, `\n` and `\\`, at least one character.
struct EscapedText: ExpressibleByArgument {
    let bytes: [UInt8]
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        guard !argument.isEmpty else { throw InvalidArgument("must not be empty") }
        argumentText = argument
        bytes = unescaped(argument)
    }
}

/// A time: milliseconds since 1970, or a date with a time.
struct TimeArgument: ExpressibleByArgument {
    let milliseconds: Int64
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        guard let milliseconds = Int64(argument) ?? Instant.milliseconds(argument), milliseconds >= 0 else {
            throw InvalidArgument("must be milliseconds since 1970, or a time like 2026-11-25T20:45:56Z")
        }
        if let mistake = Int64(argument).flatMap(Instant.mistakenUnit) { throw InvalidArgument("it \(mistake)") }
        self.milliseconds = milliseconds
        argumentText = argument
    }
}
