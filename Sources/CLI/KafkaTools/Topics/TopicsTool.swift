import MartletAdminCore
import MartletCommandSession
import MartletKafkaToolSyntax
import MartletTextFormats

/// `kafka-topics`.
struct TopicsTool: ToolCommand {
    private enum Action {
        case list(TopicSelection)
        case describe(TopicsDescription)
        case create(NewTopic, mayExist: Bool)
        case alter(TopicSelection, partitionCount: Int32, assignment: [[Int32]]?)
        case delete(TopicSelection)
    }

    static let summary = "Lists, describes, creates and deletes topics, and adds partitions."
    static let options =
        ToolConnection.adminOptions + [
            ToolOption("list", .flag, help: "List the names of topics."),
            ToolOption("describe", .flag, help: "Describe topics and their partitions."),
            ToolOption("create", .flag, help: "Create a topic."),
            ToolOption("alter", .flag, help: "Add partitions to topics."),
            ToolOption("delete", .flag, help: "Delete topics."),
            ToolOption("topic", .value, help: "The name of a new topic, or a regular expression for existing ones."),
            ToolOption("topic-id", .value, help: "The id of the topic to describe."),
            ToolOption("partitions", .value, help: "How many partitions the topic shall have."),
            ToolOption("replication-factor", .value, help: "How many replicas each partition of a new topic has."),
            ToolOption("replica-assignment", .value, help: "The brokers of each partition: 1:2,2:3."),
            ToolOption("config", .values, help: "KEY=VALUE for a new topic."),
            ToolOption("delete-config", .values, help: "No effect, as in Kafka. Use kafka-configs."),
            ToolOption("if-exists", .flag, help: "A missing topic is no error."),
            ToolOption("if-not-exists", .flag, help: "An existing topic is no error."),
            ToolOption("exclude-internal", .flag, help: "Do not list or describe internal topics."),
        ] + TopicsDescription.options

    private static let actions = ["list", "describe", "create", "alter", "delete"]
    /// The options that only some actions take.
    private static let actionsByOption: KeyValuePairs = [
        "topic-id": ["describe"], "partitions": ["create", "alter"], "replication-factor": ["create"],
        "replica-assignment": ["create", "alter"], "config": ["create"], "if-exists": ["describe", "alter", "delete"],
        "if-not-exists": ["create"], "exclude-internal": ["list", "describe"], "topics-with-overrides": ["describe"],
    ]

    private let connection: ToolConnection
    private let action: Action

    init(_ arguments: ToolArguments) throws {
        let name = try arguments.exactlyOne(of: Self.actions)
        try Self.checkCombination(arguments)
        connection = try ToolConnection(admin: arguments)
        let terminal = Terminal.current()
        if arguments.has("delete-config") { terminal.warn("--delete-config has no effect; use kafka-configs") }
        if ["if-exists", "topic", "topic-id"].allSatisfy(arguments.has) {
            try terminal.write(
                "Only topic id will be used when both --topic and --topic-id are specified and topicId is not Uuid.ZERO_UUID\n"
            )
        }
        do { action = try Self.action(named: name, arguments: arguments) } catch {
            try terminal.write(Topics.errorLine("\(error)"))
            throw error
        }
    }

    func run() throws {
        try connection.run { session in
            let topics = Topics(session: session)
            try topics.perform {
                switch action {
                case .list(let selection): try topics.list(selection)
                case .describe(let description): try description.run(in: topics)
                case .create(let topic, let mayExist): try topics.create(topic, mayExist: mayExist)
                case .alter(let selection, let count, let assignment):
                    try topics.alter(selection, partitionCount: count, assignment: assignment)
                case .delete(let selection): try topics.delete(selection)
                }
            }
        }
    }

    private static func checkCombination(_ arguments: ToolArguments) throws {
        for (option, allowed) in actionsByOption {
            try arguments.check(option, excludes: actions.filter { !allowed.contains($0) })
        }
        for filter in PartitionFilter.allCases {
            try arguments.check(filter.rawValue, needs: ["describe"])
            try arguments.check(filter.rawValue, excludes: ["topics-with-overrides"])
        }
        try arguments.check("create", needs: ["topic"])
        try arguments.check("delete", needs: ["topic"])
        try arguments.check("alter", needs: ["topic", "partitions"])
        if !arguments.has("topic-id") { try arguments.check("if-exists", needs: ["topic"]) }
        if arguments.has("create") {
            try arguments.check("replica-assignment", excludes: ["partitions", "replication-factor"])
        }
    }

    private static func action(named name: String, arguments: ToolArguments) throws -> Action {
        switch name {
        case "list": return .list(try TopicSelection(arguments))
        case "describe": return .describe(try TopicsDescription(arguments))
        case "create": return .create(try newTopic(arguments), mayExist: arguments.has("if-not-exists"))
        case "delete": return .delete(try TopicSelection(arguments))
        default:
            let count = try arguments.integer("partitions", as: Int32.self) ?? 0
            return .alter(try TopicSelection(arguments), partitionCount: count, assignment: try assignment(arguments))
        }
    }

    private static func newTopic(_ arguments: ToolArguments) throws -> NewTopic {
        var topic = NewTopic(name: try arguments.required("topic"), configuration: try settings(arguments))
        topic.assignment = try assignment(arguments)
        if let factor = try arguments.integer("replication-factor", as: Int32.self) {
            guard let factor = Int16(exactly: factor), factor >= 1 else {
                throw ToolError("The replication factor must be between 1 and \(Int16.max) inclusive")
            }
            topic.replicationFactor = factor
        }
        if let count = try arguments.integer("partitions", as: Int32.self) {
            guard count >= 1 else { throw ToolError("The partitions must be greater than 0") }
            topic.partitionCount = count
        }
        return topic
    }

    /// The last value of a key counts.
    private static func settings(_ arguments: ToolArguments) throws -> [(key: String, value: String)] {
        var settings: [String: String] = [:]
        for pair in arguments.values("config") {
            let (key, value) = pair.splitAtEqualsSign()
            guard let value = value?.trimmed, !value.isEmpty else {
                throw ToolError(
                    "requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\"."
                )
            }
            settings[key.trimmed] = value
        }
        return settings.sorted { $0.key < $1.key }
    }

    private static func assignment(_ arguments: ToolArguments) throws -> [[Int32]]? {
        guard let text = arguments.value("replica-assignment"), !text.isEmpty else { return nil }
        return try ReplicaAssignment.replicas(in: text)
    }
}
