import MartletBytes
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletRegularExpressions
import MartletRuntime

/// `kafka-console-consumer`.
struct ConsoleConsumerTool: ToolCommand {
    static let summary = "Prints the records of topics."
    static let options = [
        ToolOption("bootstrap-server", .value, help: "The brokers to connect to."),
        ToolOption("topic", .value, help: "The topic to read."),
        ToolOption("include", .value, aliases: ["whitelist"], help: "A regular expression for the topics to read."),
        ToolOption("group", .value, help: "The group whose offsets are used and committed."),
        ToolOption("partition", .value, help: "The one partition to read, without a group."),
        ToolOption("offset", .value, help: "Where to start in that partition: a number, earliest or latest."),
        ToolOption("from-beginning", .flag, help: "Start at the first record, unless the group has an offset."),
        ToolOption("max-messages", .value, help: "End after so many records."),
        ToolOption("timeout-ms", .value, help: "End when no record has arrived for so long."),
        ToolOption("isolation-level", .value, help: "read_uncommitted or read_committed."),
        ToolOption(
            "command-config", .value, aliases: ["consumer.config"], help: "A file with the consumer's properties."),
        ToolOption("command-property", .values, aliases: ["consumer-property"], help: "KEY=VALUE for the consumer."),
        ToolOption("formatter", .value, help: "Only Kafka's DefaultMessageFormatter."),
        ToolOption("formatter-config", .value, help: "A file with the formatter's properties."),
        ToolOption(
            "formatter-property", .values, aliases: ["property"],
            help: """
                KEY=VALUE for the formatter: print.timestamp, print.partition, print.offset, print.epoch, print.headers, \
                print.key, print.value, key.separator, line.separator, headers.separator, null.literal.
                """),
        ToolOption("key-deserializer", .value, help: "Kafka's class for strings or for a type of number."),
        ToolOption("value-deserializer", .value, help: "The same for values."),
        ToolOption("skip-message-on-error", .flag, help: "Skip a record that a deserializer cannot read."),
        ToolOption("zookeeper", .unsupported, help: "Use --bootstrap-server."),
    ]

    private static let defaultFormatters = [
        "org.apache.kafka.tools.consumer.DefaultMessageFormatter", "kafka.tools.DefaultMessageFormatter",
    ]
    private static let patternMemoryLimit = 8 << 20

    private let connection: ToolConnection
    private let createsTopics: Bool
    private let plan: ConsoleConsumerPlan

    init(_ arguments: ToolArguments) throws {
        var properties = try ToolProperties(
            clientFile: arguments.value("command-config"), pairs: arguments.values("command-property"))
        properties.override(with: arguments, keys: ["isolation-level": "isolation.level"])
        let configuredGroup = properties.take("group.id")
        let groups = Set([arguments.value("group"), configuredGroup].compactMap { $0 })
        guard groups.count <= 1 else {
            throw ToolError("The group ids of --group and of the property group.id do not match: \(groups.sorted())")
        }
        if !groups.isEmpty, arguments.has("partition") {
            throw ToolError("Options group and partition cannot be specified together.")
        }
        let membership = try GroupConsumerConfiguration(
            group: groups.first, fromBeginning: arguments.has("from-beginning"), taking: &properties)
        let maximumCount = try arguments.integer("max-messages", as: Int.self)
        let timeoutMs = try arguments.integer("timeout-ms", as: Int64.self)
        plan = ConsoleConsumerPlan(
            source: try Self.source(arguments), membership: membership,
            formatter: try Self.formatter(arguments), skipsUnreadableRecords: arguments.has("skip-message-on-error"),
            maximumCount: maximumCount == -1 ? nil : maximumCount,
            idleTimeout: timeoutMs.flatMap { $0 < 0 ? nil : .milliseconds($0) })
        createsTopics = try properties.takeBool("allow.auto.create.topics") ?? true
        connection = try ToolConnection(
            servers: arguments.required("bootstrap-server"), taking: &properties, clientID: "console-consumer")
        properties.warnOfRemaining()
    }

    func run() throws {
        try connection.run(createsTopics: createsTopics) { ConsoleConsumerRun(plan, session: $0).start() }
    }

    private static func source(_ arguments: ToolArguments) throws(ToolError) -> ConsoleConsumerPlan.Source {
        try arguments.check("partition", needs: ["topic"])
        try arguments.check("offset", needs: ["partition"])
        try arguments.check("offset", excludes: ["from-beginning"])
        let option = try arguments.exactlyOne(of: ["topic", "include"])
        let text = try arguments.required(option)
        if option == "include" {
            do { return .pattern(try RegularExpression(text, memoryLimit: patternMemoryLimit)) } catch {
                throw ToolError("--include is no regular expression in RE2's syntax: \(error)")
            }
        }
        guard let index = try arguments.integer("partition", as: Int32.self) else { return .topic(text) }
        guard index >= 0 else { throw ToolError("--partition must be 0 or more") }
        return .partition(TopicPartition(topic: text, partition: index), from: try start(arguments))
    }

    private static func start(_ arguments: ToolArguments) throws(ToolError) -> StartPosition {
        switch arguments.value("offset")?.lowercased() {
        case nil: return arguments.has("from-beginning") ? .earliest : .latest
        case "earliest": return .earliest
        case "latest": return .latest
        case let text?:
            guard let offset = Int64(text), offset >= 0 else {
                throw ToolError("--offset must be earliest, latest, or a number that is 0 or more")
            }
            return .offset(offset)
        }
    }

    private static func formatter(_ arguments: ToolArguments) throws -> MessageFormatter {
        if let name = arguments.value("formatter"), !defaultFormatters.contains(name) {
            throw ToolError("\(name) is not supported in Martlet's image; 'martlet consume' has other formats")
        }
        var properties = try ToolProperties(
            file: arguments.value("formatter-config"), pairs: arguments.values("formatter-property"))
        properties.override(
            with: arguments, keys: ["key-deserializer": "key.deserializer", "value-deserializer": "value.deserializer"])
        let formatter = try MessageFormatter(taking: &properties)
        properties.warnOfRemaining()
        return formatter
    }
}

extension GroupConsumerConfiguration {
    /// - Parameter group: nil makes up a name, as Kafka's tool does. Offsets are not committed then, unless a property says so.
    fileprivate init(group: String?, fromBeginning: Bool, taking properties: inout ToolProperties) throws(ToolError) {
        self.init(group: group ?? "console-consumer-\(Int.random(in: 0..<100_000))", topics: [])
        commitsOffsets = try properties.takeBool("enable.auto.commit") ?? (group != nil)
        commitsEarliestStart = commitsOffsets
        let resets: [String: StartPosition?] = ["earliest": .earliest, "latest": .latest, "none": nil]
        start = try properties.take("auto.offset.reset", choices: resets) ?? (fromBeginning ? .earliest : .latest)
        guard !fromBeginning || start == .earliest else {
            throw ToolError("Can't simultaneously specify --from-beginning and another auto.offset.reset")
        }
        usesConsumerProtocol =
            try properties.take("group.protocol", choices: ["classic": false, "consumer": true]) ?? false
        instanceID = properties.take("group.instance.id")
        sessionTimeout = try properties.takeMilliseconds("session.timeout.ms", minimum: 1) ?? sessionTimeout
        heartbeatInterval = try properties.takeMilliseconds("heartbeat.interval.ms", minimum: 1) ?? heartbeatInterval
        commitInterval = try properties.takeMilliseconds("auto.commit.interval.ms", minimum: 1) ?? commitInterval
        let levels: [String: IsolationLevel] = ["read_committed": .readCommitted, "read_uncommitted": .readUncommitted]
        fetching.isolationLevel = try properties.take("isolation.level", choices: levels) ?? .readUncommitted
        fetching.offsetReset = start
        fetching.resumesAfterTruncation = true
        fetching.rereadsReplacedLogs = true
    }
}
