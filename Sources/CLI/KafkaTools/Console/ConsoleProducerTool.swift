import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletRecordStreams
import MartletRecords
import MartletRuntime
import MartletTopicRecords

/// `kafka-console-producer`. `ProduceRun` does the work, so the first line that is lost ends it with status 1.
struct ConsoleProducerTool: ToolCommand {
    static let summary = "Writes each line of the input as a record."
    static let options = [
        ToolOption("bootstrap-server", .value, aliases: ["broker-list"], help: "The brokers to connect to."),
        ToolOption("topic", .value, help: "The topic to write to."),
        ToolOption(
            "command-config", .value, aliases: ["producer.config"], help: "A file with the producer's properties."),
        ToolOption("command-property", .values, aliases: ["producer-property"], help: "KEY=VALUE for the producer."),
        ToolOption("reader-config", .value, help: "A file with the properties of the line reader."),
        ToolOption(
            "reader-property", .values, aliases: ["property"],
            help: """
                KEY=VALUE for the line reader: parse.key, key.separator, parse.headers, headers.delimiter, \
                headers.separator, headers.key.separator, null.marker, ignore.error.
                """),
        ToolOption(
            "compression-codec", .optionalValue, help: "none, gzip, snappy, lz4 or zstd. Without a value: gzip."),
        ToolOption("sync", .flag, help: "Send each line without waiting for more."),
        ToolOption("request-required-acks", .value, help: "The property acks."),
        ToolOption("batch-size", .value, help: "The property batch.size."),
        ToolOption("max-partition-memory-bytes", .value, help: "The same."),
        ToolOption("timeout", .value, help: "The property linger.ms."),
        ToolOption("max-block-ms", .value, help: "The property max.block.ms."),
        ToolOption("max-memory-bytes", .value, help: "The property buffer.memory."),
        ToolOption("message-send-max-retries", .value, help: "No effect: delivery.timeout.ms limits the retries."),
        ToolOption("retry-backoff-ms", .value, help: "No effect."),
        ToolOption("request-timeout-ms", .value, help: "No effect."),
        ToolOption("metadata-expiry-ms", .value, help: "No effect."),
        ToolOption("socket-buffer-size", .value, help: "No effect."),
        ToolOption("line-reader", .value, help: "Only Kafka's LineMessageReader."),
    ]

    private static let propertiesOfOptions = [
        "compression-codec": "compression.type", "request-required-acks": "acks", "batch-size": "batch.size",
        "timeout": "linger.ms", "max-block-ms": "max.block.ms", "max-memory-bytes": "buffer.memory",
        "message-send-max-retries": "retries", "retry-backoff-ms": "retry.backoff.ms",
        "request-timeout-ms": "request.timeout.ms", "metadata-expiry-ms": "metadata.max.age.ms",
        "socket-buffer-size": "send.buffer.bytes", "max-partition-memory-bytes": "batch.size",
    ]
    private static let defaultReaders = [
        "org.apache.kafka.tools.LineMessageReader", "kafka.tools.ConsoleProducer$LineMessageReader",
    ]
    /// Ignoring one of these would change where or whether records appear.
    private static let refusedProperties = ["transactional.id", "partitioner.class"]

    private let connection: ToolConnection
    private let topic: String
    private let reader: LineReader
    private let configuration: ProducerConfiguration

    init(_ arguments: ToolArguments) throws {
        topic = try arguments.required("topic")
        if let name = arguments.value("line-reader"), !Self.defaultReaders.contains(name) {
            throw ToolError(
                "this --line-reader is not supported in Martlet's image; 'martlet produce' reads other formats")
        }
        var readerProperties = try ToolProperties(
            file: arguments.value("reader-config"), pairs: arguments.values("reader-property"))
        reader = try LineReader(taking: &readerProperties)
        readerProperties.warnOfRemaining()

        var properties = try ToolProperties(
            clientFile: arguments.value("command-config"), pairs: arguments.values("command-property"))
        properties.override(with: arguments, keys: Self.propertiesOfOptions)
        if arguments.value("compression-codec") == "" { properties.remaining["compression.type"] = "gzip" }
        if arguments.has("sync") { properties.remaining["linger.ms"] = "0" }
        if let key = Self.refusedProperties.first(where: { properties.remaining[$0] != nil }) {
            throw ToolError("the property \(key) is not supported in Martlet's image; see 'martlet produce --help'")
        }
        let ignoresKeys = try properties.takeBool("partitioner.ignore.keys") ?? false
        if ignoresKeys { throw ToolError("partitioner.ignore.keys=true is not supported in Martlet's image") }
        configuration = try ProducerConfiguration(taking: &properties)
        connection = try ToolConnection(
            servers: arguments.required("bootstrap-server"), taking: &properties, clientID: "console-producer",
            timeoutMs: Int32(clamping: configuration.metadataTimeout.milliseconds))
        properties.warnOfRemaining()
    }

    func run() throws {
        try connection.run(createsTopics: true) { session in
            let isInteractive = session.terminal.isInputInteractive && session.terminal.isOutputInteractive
            let messages = ProduceRun.Messages(
                isQuiet: true, prompt: isInteractive ? ">" : nil, requestSizeOption: "the property max.request.size",
                deliveryTimeoutOption: "delivery.timeout.ms")
            try ProduceRun(
                session: session, parser: RecordParser(topic: topic, input: .custom(record(of:))), encoding: .text,
                configuration: configuration, commitEvery: nil, messages: messages, findRegistry: nil
            ).run()
        }
    }

    private func record(of line: [UInt8]) throws -> ProducerRecord {
        let parts = try reader.parts(of: line)
        return ProducerRecord(topic: topic, key: parts.key, value: parts.value, headers: parts.headers)
    }
}

extension ProducerConfiguration {
    fileprivate init(taking properties: inout ToolProperties) throws(ToolError) {
        self.init()
        stopsAtFirstLoss = true
        let acknowledgements: [String: Acknowledgement] = ["all": .all, "-1": .all, "1": .leader, "0": .none]
        acks = try properties.take("acks", choices: acknowledgements) ?? acks
        isIdempotent = try properties.takeBool("enable.idempotence") ?? (acks == .all)
        guard !isIdempotent || acks == .all else {
            throw ToolError("Must set acks to all in order to use the idempotent producer.")
        }
        let codecs: [String: Compression] = [
            "none": .none, "gzip": .gzip, "snappy": .snappy, "lz4": .lz4, "zstd": .zstd,
        ]
        compression = try properties.take("compression.type", choices: codecs) ?? compression
        let levelKey = "compression.\(compression.name).level"
        compressionLevel = try properties.takeInteger(levelKey, as: Int.self, minimum: .min)
        if let level = compressionLevel, !compression.allows(level: level) {
            throw ToolError("Invalid value \(level) for configuration \(levelKey)")
        }
        // Kafka's batch.size 0 turns batching off, as does a size that every record exceeds.
        batchSize =
            try properties.takeInteger("batch.size", as: Int32.self, minimum: 0).map { max(1, Int($0)) } ?? batchSize
        bufferMemory = try properties.takeInteger("buffer.memory", as: Int.self, minimum: 1) ?? bufferMemory
        maximumRequestSize =
            try properties.takeInteger("max.request.size", as: Int32.self, minimum: 1).map(Int.init)
            ?? maximumRequestSize
        linger = try properties.takeMilliseconds("linger.ms") ?? linger
        deliveryTimeout = try properties.takeMilliseconds("delivery.timeout.ms") ?? deliveryTimeout
        metadataTimeout = try properties.takeMilliseconds("max.block.ms") ?? metadataTimeout
    }
}
