import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText

/// Looks up a group's present and new offsets, shows them, and sets the new ones if `executes` is true.
final class OffsetReset {
    struct Output {
        let isJSON: Bool
        /// The file to which the new offsets are exported, or `-` for standard output; nil for none.
        let export: String?
    }

    private let session: ClusterSession
    private let group: String
    private let type: GroupType?
    private let topics: [PartitionSelection]
    private let target: OffsetTarget
    private let output: Output
    private let executes: Bool

    /// - Parameters:
    ///   - type: the type that the group must have; nil for any.
    ///   - topics: if empty, all partitions for which the group has an offset.
    init(
        session: ClusterSession, group: String, type: GroupType?, topics: [PartitionSelection], target: OffsetTarget,
        output: Output,
        executes: Bool
    ) {
        self.session = session
        self.group = group
        self.type = type
        self.topics = topics
        self.target = target
        self.output = output
        self.executes = executes
    }

    func run() throws {
        let plan = try session.call {
            session.admin.groups.planReset(
                of: group, requiredType: type, in: topics, to: target, onMissingGroup: announceCreation, completion: $0)
        }
        switch plan {
        case .success(let plan):
            try show(plan)
            guard executes else {
                return session.terminal.writeError("nothing was changed; add --execute to set these offsets\n")
            }
            try execute(plan)
        case .failure(.groupInUse(let group)): throw failure(forUsed: group)
        case .failure(let error):
            throw CommandFailure(
                "\(error)", advice: error == .noOffsets(group: group) ? "Name topics with --topic." : nil)
        }
    }

    private func announceCreation(as type: GroupType) {
        let verb = executes ? "is" : "would be"
        session.terminal.writeError(
            "there is no group \(group.onOneLine): it \(verb) created as a \(type.rawValue) group\n")
    }

    private func failure(forUsed group: GroupDescription) -> CommandFailure {
        let clients = Set(group.members.map(\.whereabouts)).sorted()
        return CommandFailure(
            """
            group \(group.name) is in use: it has \(counted(group.members.count, "member")) \
            (\(group.stateText)), which would overwrite the new offsets
            """,
            advice: "Stop them first: \(clients.prefix(5).joined(separator: ", "))\(clients.count > 5 ? ", …" : "").")
    }

    private func show(_ plan: ResetPlan) throws {
        let moves = plan.moves
        if let export = output.export {
            let text = OffsetFile.text(moves)
            if export == "-" {
                session.write(text)
                for move in moves {
                    if let note = move.note { session.terminal.writeError("\(move.partition): \(note)\n") }
                }
            } else {
                do throws(UnwritableFile) {
                    try writeText(text, to: export)
                } catch {
                    throw CommandFailure("\(error)")
                }
            }
        }
        if output.isJSON {
            session.write(moves.jsonLines)
        } else if output.export != "-" {
            session.write(table(moves))
        }
    }

    private func table(_ moves: [OffsetMove]) -> String {
        var table = TextTable(["topic", "partition", "from", "to", ""], overflow: .wrap)
        for move in moves {
            table.append([
                move.partition.topic, "\(move.partition.partition)", move.from.map { "\($0)" } ?? "-", "\(move.to)",
                move.note ?? "",
            ])
        }
        return table.fitted
    }

    private func execute(_ plan: ResetPlan) throws {
        let errors = try session.call { session.admin.groups.reset(by: plan, completion: $0) }
        var seen: Set<String> = []
        for error in errors where seen.insert(error.message).inserted { session.report(error) }
        guard errors.isEmpty else { throw ExitCode.failure }
        session.terminal.writeError("set \(counted(plan.moves.count, "offset")) of group \(group.onOneLine)\n")
    }
}
