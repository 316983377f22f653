import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring
import MartletRuntime
import MartletServerAdmin

/// The offsets of groups, translated by what is committed of the tables.
extension ExportRound {
    /// An unchanged offset is committed again at this age, so that it does not expire.
    private static let renewalMs: Int64 = 600_000

    private typealias Offsets = [TopicPartition: GroupOffset]

    func exportOffsets() {
        export.source.admin.survey.groups(
            matching: export.settings.groups,
            completion: step(ExportTrouble.source) { [self] surveyed in
                let groups = surveyed.committedOffsets
                let starts = Dictionary(pairs.map { ($0.partition, $0.target.lowerBound) }) { first, _ in first }
                var translated: [(group: String, offsets: Offsets)] = []
                var delay: ClientError?
                for (group, result) in groups.sorted(by: { $0.key < $1.key }) {
                    switch result.map({ translate($0, of: group, starts: starts) }) {
                    case .success(let offsets): if !offsets.isEmpty { translated.append((group, offsets)) }
                    case .failure(let error) where error.isRetriable: delay = error
                    case .failure(let error): noteRefusal(of: group, error)
                    }
                }
                if delay == nil { export.ledgers = export.ledgers.filter { groups[$0.key] != nil } }
                commit(translated[...]) { [self, delay] in
                    exportShareGroups(surveyed.shareGroups, starts: starts) { [self] in
                        finish(delay.map { .failure(.source($0)) } ?? .success(isComplete))
                    }
                }
            })
    }

    /// - Parameter starts: where the mirrored topics start. A consumer would be reset from an offset before that.
    private func translate(_ offsets: Offsets, of group: String, starts: [TopicPartition: Int64]) -> Offsets {
        var translated: Offsets = [:]
        for (partition, committed) in offsets {
            guard let exported = exporter.exports[partition], let start = starts[partition] else { continue }
            if let offset = exported.table.translate(committed.offset) {
                let position = LogPosition.unverified(offset: max(offset, start))
                translated[exported.name] = GroupOffset(position, metadata: committed.metadata)
            } else {
                export.note("the offset of group \(group) in \(partition) is not mirrored: it is older than the table")
            }
        }
        return translated
    }

    private func commit(_ rest: ArraySlice<(group: String, offsets: Offsets)>, completion: @escaping () -> Void) {
        guard let (group, offsets) = rest.first else { return completion() }
        let next = step(ExportTrouble.target) { [self] in commit(rest.dropFirst(), completion: completion) }
        commit(offsets, for: group) { [self] result in
            guard case .failure(let error) = result, !error.isRetriable else { return next(result) }
            noteRefusal(of: group, error)
            next(.success(()))
        }
    }

    /// Commits the offsets that are due, with the leader epochs that they have at the target.
    ///
    /// What is due is decided again after the search for the epochs. That can take seconds, in which a consumer may commit.
    private func commit(_ offsets: Offsets, for group: String, completion: @escaping AdminCompletion<Void>) {
        let confirmed = orFail(completion) { [self] (due: Offsets) in write(due, for: group, completion: completion) }
        let found = orFail(completion) { [self] (positions: LogPositions) in
            var verified = offsets.filter { positions[$0.key] != nil }
            for (partition, position) in positions { verified[partition]?.position = position }
            findDue(among: verified, for: group, completion: confirmed)
        }
        let selected = orFail(completion) { [self] (due: Offsets) in
            guard !due.isEmpty else { return completion(.success(())) }
            export.target.positions(at: due.mapValues(\.offset), completion: found)
        }
        findDue(among: offsets, for: group, completion: selected)
    }

    /// Compares offsets with those that the group has at the target now. None is due once the export has ended.
    private func findDue(among offsets: Offsets, for group: String, completion: @escaping AdminCompletion<Offsets>) {
        let read = orFail(completion) { [self] (present: Offsets) in
            guard !exporter.isClosed else { return completion(.success([:])) }
            let ledger = export.ledgers[group] ?? OffsetLedger()
            let due = offsets.filter { partition, translated in
                ledger.isDue(
                    translated.offset, in: partition, present: present[partition]?.offset,
                    renewalMs: ExportRound.renewalMs, now: export.eventLoop.now)
            }
            completion(.success(due))
        }
        export.target.committedOffsets(of: group, completion: read)
    }

    /// A coordinator refuses offsets from outside while the group has a member.
    private func write(_ offsets: Offsets, for group: String, completion: @escaping AdminCompletion<Void>) {
        guard !offsets.isEmpty else { return completion(.success(())) }
        let now = export.eventLoop.now
        let written = orFail(completion) { [self] (outcomes: PartitionOutcomes) in
            for (partition, translated) in offsets {
                guard case .success = outcomes[partition] else { continue }
                export.ledgers[group, default: OffsetLedger()].committed(translated.offset, in: partition, now: now)
            }
            completion(outcomes.combined)
        }
        export.target.admin.groups.setOffsets(of: group, to: offsets, completion: written)
    }

    private func noteRefusal(of group: String, _ error: ClientError) {
        let reason = error.code == .broker(.unknownMemberId) ? "it has members at the target" : "\(error)"
        export.note("the offsets of group \(group) are not mirrored: \(reason)")
    }
}
