import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaToolSyntax
import MartletRegularExpressions
import MartletTextFormats

/// `kafka-consumer-groups`.
struct ConsumerGroupsTool: ToolCommand {
    private enum Action {
        case list(states: Set<String>?, types: Set<String>?)
        case describe(ConsumerGroups.View, isVerbose: Bool)
        case delete
        case resetOffsets(GroupOffsetReset)
        case deleteOffsets(of: String, in: [PartitionSelection])
    }

    private enum Work {
        case inCluster(Action, ToolConnection)
        /// Needs no broker.
        case validate(pattern: String)
    }

    static let summary = "Lists, describes and deletes consumer groups, and resets or deletes their offsets."
    static let options =
        ToolConnection.adminOptions + [
            ToolOption("timeout", .value, help: "How many milliseconds a call may take."),
            ToolOption("list", .flag, help: "List the groups."),
            ToolOption("describe", .flag, help: "Describe groups."),
            ToolOption("delete", .flag, help: "Delete groups."),
            ToolOption("reset-offsets", .flag, help: "Move the offsets of groups without members."),
            ToolOption("delete-offsets", .flag, help: "Delete the offsets of one group in some topics."),
            ToolOption("validate-regex", .value, help: "Check the syntax of a pattern for a subscription."),
            ToolOption("group", .values, help: "A group to act on."),
            ToolOption("all-groups", .flag, help: "Act on all consumer groups."),
            ToolOption("topic", .values, help: "A topic, or some of its partitions: TOPIC:0,1."),
            ToolOption("offsets", .flag, help: "Describe the offsets and the lag. This is the default."),
            ToolOption("members", .flag, help: "Describe the members."),
            ToolOption("state", .optionalValue, help: "Describe the state. With --list: show it, and select by it."),
            ToolOption("type", .optionalValue, help: "With --list: show the type, and select by it."),
            ToolOption("verbose", .flag, help: "Describe epochs and assignments, too."),
        ] + GroupOffsetReset.options

    private static let defaultTimeoutMs: Int64 = 30_000
    private static let patternMemoryLimit = 8 << 20
    private static let states = [
        "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling",
    ]
    private static let types = ["Classic", "Consumer"]

    /// The groups that `--group` names, sorted.
    private let names: [String]
    private let work: Work

    init(_ arguments: ToolArguments) throws {
        names = Set(arguments.values("group")).sorted()
        let name = try arguments.exactlyOne(of: [
            "list", "describe", "delete", "reset-offsets", "delete-offsets", "validate-regex",
        ])
        if let pattern = arguments.value("validate-regex") {
            work = .validate(pattern: pattern)
        } else {
            let action = try Self.action(named: name, arguments: arguments)
            let timeoutMs = try arguments.integer("timeout", as: Int64.self) ?? Self.defaultTimeoutMs
            work = .inCluster(action, try ToolConnection(admin: arguments, timeoutMs: Int32(clamping: timeoutMs)))
        }
    }

    func run() throws {
        switch work {
        case .inCluster(let action, let connection): try run(action, over: connection)
        case .validate(let pattern):
            try Terminal.current().write("The regular expression `\(pattern)` is \(Self.verdict(on: pattern)).\n")
        }
    }

    private static func verdict(on pattern: String) -> String {
        do { _ = try RegularExpression(pattern, memoryLimit: patternMemoryLimit) } catch { return "invalid: \(error)" }
        return "valid"
    }

    private func run(_ action: Action, over connection: ToolConnection) throws {
        try connection.run { session in
            let groups = ConsumerGroups(session: session)
            func selectedNames() throws -> [String] { names.isEmpty ? try groups.find().map(\.name) : names }
            try groups.perform {
                switch action {
                case .list(let states, let types): try groups.list(states: states, types: types)
                case .describe(let view, let isVerbose):
                    try groups.describe(selectedNames(), view: view, isVerbose: isVerbose)
                case .delete: try groups.delete(selectedNames())
                case .resetOffsets(let reset): try reset.run(for: selectedNames(), in: groups)
                case .deleteOffsets(let name, let topics): try groups.deleteOffsets(of: name, in: topics)
                }
            }
        }
    }

    private static func action(named name: String, arguments: ToolArguments) throws -> Action {
        // `--delete --dry-run` must not delete anything.
        for option in GroupOffsetReset.options where !["execute", "all-topics"].contains(option.name) {
            try arguments.check(option.name, excludes: ["delete", "delete-offsets"])
        }
        try arguments.check("topic", excludes: ["list", "describe", "delete"])
        if name == "list" {
            try arguments.check("list", excludes: ["group"])
            return .list(
                states: try filter(arguments.value("state"), among: states),
                types: try filter(arguments.value("type"), among: types))
        }
        _ = try arguments.exactlyOne(of: ["group", "all-groups"])
        try arguments.check("type", needs: ["list"])
        // `--delete --all-groups --state Empty` does not select by state.
        try arguments.check("state", needs: ["describe"])
        let topics = try arguments.values("topic").map(selection)
        switch name {
        case "describe": return .describe(try view(arguments), isVerbose: arguments.has("verbose"))
        case "delete": return .delete
        case "reset-offsets": return .resetOffsets(try GroupOffsetReset(arguments, topics: topics))
        default:
            guard let group = arguments.value("group"), arguments.values("group").count == 1, !topics.isEmpty else {
                throw ToolError("Option --delete-offsets takes one --group, and --topic")
            }
            return .deleteOffsets(of: group, in: topics)
        }
    }

    private static func view(_ arguments: ToolArguments) throws -> ConsumerGroups.View {
        try arguments.check("offsets", excludes: ["members", "state"])
        try arguments.check("members", excludes: ["state"])
        guard let state = arguments.value("state") else { return arguments.has("members") ? .members : .offsets }
        guard state.isEmpty else { throw ToolError("Option --describe does not take a value for --state") }
        return .state
    }

    private static func selection(_ text: String) throws -> PartitionSelection {
        do { return try PartitionSelection(argument: text) } catch { throw ToolError("--topic \(error.reason)") }
    }

    /// Reads a list with commas into names in lower case.
    private static func filter(_ text: String?, among known: [String]) throws -> Set<String>? {
        guard let text else { return nil }
        let names = Set(text.split(separator: ",").map { String($0).trimmed.lowercased() })
        guard names.isSubset(of: known.map { $0.lowercased() }) else {
            throw ToolError("Invalid list '\(text)'. Valid values are: \(known.joined(separator: ", "))")
        }
        return names
    }
}
