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

    func start() {
        let planned = session.orFail { [self] (plan: GroupAdmin.OffsetPlan) in
            switch plan {
            case .success(let plan): show(plan)
            case .failure(.groupInUse(let group)): refuse(group)
            case .failure(let error):
                session.refuse("\(error)", error == .noOffsets(group: group) ? "Name topics with --topic." : nil)
            }
        }
        session.admin.groups.planReset(
            of: group, requiredType: type, in: topics, to: target, onMissingGroup: announceCreation, completion: planned
        )
    }

    private func announceCreation(as type: GroupType) {
        let verb = executes ? "is" : "would be"
        session.terminal.writeError(
            "there is no group \(group.onOneLine): it \(verb) created as a \(type.rawValue) group\n")
    }

    private func refuse(_ group: GroupDescription) {
        let clients = Set(group.members.map(\.whereabouts)).sorted()
        session.refuse(
            """
            group \(group.name) is in use: it has \(counted(group.members.count, "member")) \
            (\(group.stateText)), which would overwrite the new offsets
            """,
            "Stop them first: \(clients.prefix(5).joined(separator: ", "))\(clients.count > 5 ? ", …" : "").")
    }

    private func show(_ plan: ResetPlan) {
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
                    return session.refuse("\(error)", nil)
                }
            }
        }
        if output.isJSON {
            session.write(moves.jsonLines)
        } else if output.export != "-" {
            session.write(table(moves))
        }
        guard executes else {
            session.terminal.writeError("nothing was changed; add --execute to set these offsets\n")
            return session.finish()
        }
        execute(plan)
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

    private func execute(_ plan: ResetPlan) {
        session.call({ session.admin.groups.reset(by: plan, completion: $0) }) { [self] errors in
            var seen: Set<String> = []
            for error in errors where seen.insert(error.message).inserted { session.report(error) }
            guard errors.isEmpty else { return session.finish(.failure) }
            session.terminal.writeError("set \(counted(plan.moves.count, "offset")) of group \(group.onOneLine)\n")
            session.finish()
        }
    }
}
