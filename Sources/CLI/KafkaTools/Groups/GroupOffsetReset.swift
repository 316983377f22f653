import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletPlainText
import MartletRuntime

/// `kafka-consumer-groups --reset-offsets` (KIP-122).
struct GroupOffsetReset {
    private enum Target {
        case fixed(OffsetTarget)
        case ago(milliseconds: Int64)
        /// The text of a file that `--export` wrote.
        case file(String)
    }

    static let options =
        targetOptions + [
            ToolOption("all-topics", .flag, help: "Reset all topics in which the group has offsets."),
            ToolOption("dry-run", .flag, help: "Only print the new offsets. This is the default."),
            ToolOption("execute", .flag, help: "Set the new offsets."),
            ToolOption("export", .flag, help: "Print the new offsets as CSV."),
        ]

    private static let targetOptions = [
        ToolOption("to-earliest", .flag, help: "Reset to the first record."),
        ToolOption("to-latest", .flag, help: "Reset to the end."),
        ToolOption("to-current", .flag, help: "Reset to the present offset."),
        ToolOption("to-offset", .value, help: "Reset to this offset."),
        ToolOption("shift-by", .value, help: "Move the offset by this number, which may be negative."),
        ToolOption("to-datetime", .value, help: "Reset to a time: YYYY-MM-DDThh:mm:ss.sss."),
        ToolOption("by-duration", .value, help: "Reset to so long ago: PnDTnHnMnS."),
        ToolOption("from-file", .value, help: "Reset to the offsets in a CSV file."),
    ]

    /// Empty for all topics.
    private let topics: [PartitionSelection]
    private let target: Target
    private let executes: Bool
    private let exports: Bool
    /// Whether the lines of a file begin with their group. They do unless exactly one group is named.
    private let linesNameGroups: Bool

    init(_ arguments: ToolArguments, topics: [PartitionSelection]) throws {
        try arguments.check("execute", excludes: ["dry-run"])
        target = try Self.target(arguments)
        guard ["topic", "all-topics", "from-file"].contains(where: arguments.has) else {
            throw ToolError("One of the reset scopes should be defined: --all-topics, --topic.")
        }
        if !topics.isEmpty, let wider = ["from-file", "all-topics"].first(where: arguments.has) {
            Terminal.current().warn("as with Kafka's tool, --topic is ignored beside --\(wider)")
        }
        self.topics = arguments.has("all-topics") ? [] : topics
        executes = arguments.has("execute")
        exports = arguments.has("export")
        linesNameGroups = arguments.values("group").count != 1
        if !executes, !arguments.has("dry-run") {
            Terminal.current().warn("No action will be performed as the --execute option is missing.")
        }
    }

    func run(for names: [String], in groups: ConsumerGroups) throws {
        var moves: [(group: String, move: OffsetMove)] = []
        var isComplete = true
        for name in names {
            if let own = try reset(name, in: groups) {
                moves += own.map { (name, $0) }
            } else {
                isComplete = false
            }
        }
        groups.session.write(exports ? csv(of: moves) + "\n" : GroupTables.newOffsets(moves))
        guard isComplete else { throw ExitCode.failure }
    }

    /// Returns nil for a group that is skipped with an error.
    private func reset(_ name: String, in groups: ConsumerGroups) throws -> [OffsetMove]? {
        let session = groups.session
        let offsets = try offsetTarget(for: name, now: session.eventLoop.wallTime)
        let plan = try session.call {
            session.admin.groups.planReset(of: name, requiredType: .consumer, in: topics, to: offsets, completion: $0)
        }
        switch plan {
        case .success(let plan):
            let moves = plan.moves
            session.warn(moves.compactMap { move in move.note.map { "\(move.partition): \($0)" } })
            for move in moves where move.isAfterLastRecord { warnOfEnd(of: move.partition, in: session) }
            guard executes else { return moves }
            let errors = try session.call { session.admin.groups.reset(by: plan, completion: $0) }
            if let error = errors.first { throw error }
            return moves
        case .failure(.groupInUse(let group)):
            groups.writeError(
                "Assignments can only be reset if the group '\(name)' is inactive, but the current state is \(group.state)."
            )
            return nil
        case .failure(.otherType):
            groups.writeError("Group \(name) is not a consumer group.")
            return nil
        case .failure(.noOffsets): return []
        case .failure(.emptyList):
            groups.writeError("No reset plan for group \(name) found")
            return nil
        case .failure(let error): throw CommandFailure("\(error)")
        }
    }

    private func offsetTarget(for group: String, now: WallTime) throws -> OffsetTarget {
        switch target {
        case .fixed(let fixed): return fixed
        case .ago(let milliseconds): return .time(max(0, now.timestamp - milliseconds))
        case .file(let text):
            do { return .listed(try OffsetFile.offsets(text, of: group, needsGroups: linesNameGroups)) } catch {
                throw CommandFailure("--from-file, \(error)")
            }
        }
    }

    /// Kafka's tool prints this on standard output. Here it stays out of an export, which could not be read again otherwise.
    private func warnOfEnd(of partition: TopicPartition, in session: ClusterSession) {
        let subject = "Partition \(partition.partition) from topic \(partition.topic)"
        let warning = "\nWarn: \(subject) is empty. Falling back to latest known offset.\n"
        if exports { session.terminal.writeError(warning) } else { session.write(warning) }
    }

    private func csv(of moves: [(group: String, move: OffsetMove)]) -> String {
        moves.map { OffsetFile.text([$0.move], group: linesNameGroups ? $0.group : nil) }.joined()
    }

    private static func target(_ arguments: ToolArguments) throws -> Target {
        let option = try arguments.exactlyOne(of: targetOptions.map(\.name))
        let text = try arguments.required(option)
        let target: Target? =
            switch option {
            case "to-earliest": .fixed(.earliest)
            case "to-latest": .fixed(.latest)
            case "to-current": .fixed(.current)
            case "to-offset": Int64(text).map { .fixed(.offset($0)) }
            case "shift-by": Int64(text).map { .fixed(.shift($0)) }
            case "to-datetime": JavaTime.milliseconds(text).map { .fixed(.time(max(0, $0))) }
            case "by-duration": JavaTime.duration(text).map { .ago(milliseconds: $0) }
            default: .file(try readText(text))
            }
        guard let target else { throw ToolError("Cannot parse argument '\(text)' of option \(option)") }
        return target
    }
}
