import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletLogging
import MartletRuntime
import MartletTextFormats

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
        ToolOption("formatter", .value, help: "Only Kafka's DefaultMessageFormatter or NoOpMessageFormatter."),
        ToolOption("formatter-config", .value, help: "A file with the formatter's properties."),
        ToolOption(
            "formatter-property", .values, aliases: ["property"],
            help: """
                KEY=VALUE for the formatter: print.timestamp, print.partition, print.offset, print.epoch, print.headers, \
                print.key, print.value, key.separator, line.separator, headers.separator, null.literal.
                """),
        ToolOption("key-deserializer", .value, help: "Kafka's class for strings, bytes, UUIDs or a primitive type."),
        ToolOption("value-deserializer", .value, help: "The same for values."),
        ToolOption("skip-message-on-error", .flag, help: "Skip a record that a deserializer cannot read."),
        ToolOption("enable-systest-events", .flag, help: "Print shutdown_complete at the end."),
        ToolOption("zookeeper", .unsupported, help: "Use --bootstrap-server."),
    ]

    private static let defaultFormatters = [
        "org.apache.kafka.tools.consumer.DefaultMessageFormatter", "kafka.tools.DefaultMessageFormatter",
    ]
    private static let silentFormatters = [
        "org.apache.kafka.tools.consumer.NoOpMessageFormatter", "kafka.tools.NoOpMessageFormatter",
    ]

    private let connection: ToolConnection
    private let createsTopics: Bool
    private let reportsShutdown: Bool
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
        let excludesInternalTopics = try properties.takeBool("exclude.internal.topics") ?? true
        plan = ConsoleConsumerPlan(
            source: try Self.source(arguments), excludesInternalTopics: excludesInternalTopics, membership: membership,
            formatter: try Self.formatter(arguments), skipsUnreadableRecords: arguments.has("skip-message-on-error"),
            maximumCount: maximumCount == -1 ? nil : maximumCount,
            idleTimeout: timeoutMs.flatMap { $0 < 0 ? nil : .milliseconds($0) })
        reportsShutdown = arguments.has("enable-systest-events")
        createsTopics = try properties.takeBool("allow.auto.create.topics") ?? true
        connection = try ToolConnection(
            servers: arguments.required("bootstrap-server"), taking: &properties, clientID: "console-consumer")
        properties.warnOfRemaining()
    }

    func run() throws {
        defer { if reportsShutdown { try? Terminal.current().write("shutdown_complete\n") } }
        try connection.run(createsTopics: createsTopics) { try ConsoleConsumerRun(plan, session: $0).run() }
    }

    private static func source(_ arguments: ToolArguments) throws(ToolError) -> ConsoleConsumerPlan.Source {
        try arguments.check("partition", needs: ["topic"])
        try arguments.check("offset", needs: ["partition"])
        try arguments.check("offset", excludes: ["from-beginning"])
        let option = try arguments.exactlyOne(of: ["topic", "include"])
        let text = try arguments.required(option)
        if option == "include" { return .pattern(try TopicPattern(text)) }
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
        if let name = arguments.value("formatter"), silentFormatters.contains(name) {
            var properties = ToolProperties(["print.value": "false"])
            return try MessageFormatter(taking: &properties)
        }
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
        commitsAnyStart = commitsOffsets
        start = try Self.start(
            forReset: properties.take("auto.offset.reset") ?? (fromBeginning ? "earliest" : "latest"))
        guard !fromBeginning || start == .earliest else {
            throw ToolError("Can't simultaneously specify --from-beginning and another auto.offset.reset")
        }
        usesConsumerProtocol =
            try properties.take("group.protocol", choices: ["classic": false, "consumer": true]) ?? false
        classicAssignor = Self.assignor(taking: &properties) ?? classicAssignor
        serverAssignor = properties.take("group.remote.assignor")
        instanceID = properties.take("group.instance.id")
        sessionTimeout = try properties.takeMilliseconds("session.timeout.ms", minimum: 1) ?? sessionTimeout
        heartbeatInterval = try properties.takeMilliseconds("heartbeat.interval.ms", minimum: 1) ?? heartbeatInterval
        commitInterval =
            try properties.takeMilliseconds("auto.commit.interval.ms").map { max($0, .milliseconds(1)) }
            ?? commitInterval
        let levels: [String: IsolationLevel] = ["read_committed": .readCommitted, "read_uncommitted": .readUncommitted]
        fetching.isolationLevel = try properties.take("isolation.level", choices: levels) ?? .readUncommitted
        fetching.offsetReset = start
        fetching.resumesAfterTruncation = true
        fetching.rereadsReplacedLogs = true
    }

    /// Reads `auto.offset.reset`. A duration (KIP-1106) counts back from the start of the tool.
    private static func start(forReset text: String) throws(ToolError) -> StartPosition? {
        switch text.lowercased() {
        case "earliest": return .earliest
        case "latest": return .latest
        case "none": return nil
        default:
            let prefix = "by_duration:"
            guard text.hasPrefix(prefix), let duration = JavaTime.duration(String(text.dropFirst(prefix.count))),
                duration >= 0
            else {
                throw ToolError("auto.offset.reset must be earliest, latest, none or by_duration:PnDTnHnMn.nS")
            }
            return .timestamp(max(0, WallTime.current().timestamp - duration))
        }
    }

    /// The first class in `partition.assignment.strategy` that this client has. Without one, the property is not taken.
    private static func assignor(taking properties: inout ToolProperties) -> ClassicAssignor? {
        let key = "partition.assignment.strategy"
        let assignors: [String: ClassicAssignor] = [
            "org.apache.kafka.clients.consumer.RangeAssignor": .range,
            "org.apache.kafka.clients.consumer.RoundRobinAssignor": .roundRobin,
            "org.apache.kafka.clients.consumer.CooperativeStickyAssignor": .cooperativeSticky,
        ]
        let names = properties.remaining[key, default: ""].split(separator: ",")
        guard let assignor = names.compactMap({ assignors[String($0).trimmed] }).first else { return nil }
        properties.remaining[key] = nil
        return assignor
    }
}
