import Admin
import Bytes
import CommandSession
import KafkaClientCore
import KafkaProtocol
import PlainText

/// Looks up a group's present and new offsets, shows them, and sets the new ones if `executes` is true.
final class OffsetReset {
    struct Output {
        let isJSON: Bool
        /// The file to which the new offsets are exported, or `-` for standard output; nil for none.
        let export: String?
    }

    private let session: ClusterSession
    private let group: String
    private let topics: [PartitionSelection]
    private let target: OffsetTarget
    private let output: Output
    private let executes: Bool

    /// - Parameter topics: if empty, all partitions for which the group has an offset.
    init(
        session: ClusterSession, group: String, topics: [PartitionSelection], target: OffsetTarget, output: Output,
        executes: Bool
    ) {
        self.session = session
        self.group = group
        self.topics = topics
        self.target = target
        self.output = output
        self.executes = executes
    }

    func start() {
        session.admin.groups.describe(group) { result in
            switch result {
            case .failure(let error) where error.code == .broker(.groupIdNotFound):
                self.session.terminal.writeError(
                    "there is no group \(self.group): it \(self.executes ? "is" : "would be") created\n")
                self.plan()
            case .failure(let error): self.session.fail(error)
            case .success(let group) where group.members.isEmpty: self.plan()
            case .success(let group): self.refuse(group)
            }
        }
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

    private func plan() {
        let planned = session.orFail { [self] (plan: GroupAdmin.OffsetPlan) in
            switch plan {
            case .success(let moves): show(moves)
            case .failure(let error):
                session.refuse("\(error)", error == .noOffsets(group: group) ? "Name topics with --topic." : nil)
            }
        }
        session.admin.groups.planReset(of: group, in: topics, to: target, completion: planned)
    }

    private func show(_ moves: [OffsetMove]) {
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
        set(moves)
    }

    private func table(_ moves: [OffsetMove]) -> String {
        var table = TextTable(["topic", "partition", "from", "to", ""])
        for move in moves {
            table.append([
                move.partition.topic, "\(move.partition.partition)", move.from.map { "\($0)" } ?? "-", "\(move.to)",
                move.note ?? "",
            ])
        }
        return table.text
    }

    private func set(_ moves: [OffsetMove]) {
        let offsets = Dictionary(uniqueKeysWithValues: moves.map { ($0.partition, GroupOffset(offset: $0.to)) })
        session.admin.groups.setOffsets(of: group, to: offsets) { result in
            switch result {
            case .failure(let error): self.session.fail(error)
            case .success(let outcomes):
                let failed = outcomes.filter { if case .failure = $0.value { true } else { false } }
                if failed.isEmpty, outcomes.count == moves.count {
                    self.session.terminal.writeError(
                        "set \(counted(moves.count, "offset")) of group \(self.group)\n")
                    return self.session.finish()
                }
                let unsure = moves.map(\.partition).filter { failed[$0] != nil || outcomes[$0] == nil }
                self.session.finish(outcomes: outcomes, of: unsure) { "\($0)\n" }
            }
        }
    }
}
