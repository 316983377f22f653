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
        export.source.admin.survey.committedOffsets(
            matching: export.settings.groups,
            completion: step(ExportTrouble.source) { [self] groups in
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
                    finish(delay.map { .failure(.source($0)) } ?? .success(isComplete))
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
        let refused = { [self] (error: ClientError) in
            if error.isRetriable { return next(.failure(error)) }
            noteRefusal(of: group, error)
            next(.success(()))
        }
        export.target.committedOffsets(of: group) { [self] result in
            let ledger = export.ledgers[group] ?? OffsetLedger()
            let now = export.eventLoop.now
            let due = result.map { present in
                offsets.filter {
                    ledger.isDue(
                        $1.offset, in: $0, present: present[$0]?.offset, renewalMs: ExportRound.renewalMs, now: now)
                }
            }
            switch due {
            case .failure(let error): refused(error)
            case .success(let due) where due.isEmpty || exporter.isClosed: next(.success(()))
            case .success(let due):
                // A coordinator refuses offsets from outside while the group has a member.
                setOffsets(of: group, to: due) { [self] result in
                    var failure: ClientError?
                    for (partition, offset) in due {
                        switch result.flatMap({ $0[partition] ?? .success(()) }) {
                        case .failure(let error): failure = error
                        case .success:
                            export.ledgers[group, default: OffsetLedger()].committed(
                                offset.offset, in: partition, now: now)
                        }
                    }
                    if let failure { refused(failure) } else { next(.success(())) }
                }
            }
        }
    }

    /// Commits translated offsets with the leader epochs that they have at the target.
    private func setOffsets(
        of group: String, to offsets: Offsets,
        completion: @escaping AdminCompletion<[TopicPartition: Result<Void, ClientError>]>
    ) {
        let target = export.target
        let found = orFail(completion) { (positions: LogPositions) in
            var verified = offsets
            for (partition, position) in positions { verified[partition]?.position = position }
            target.admin.groups.setOffsets(of: group, to: verified, completion: completion)
        }
        target.positions(at: offsets.mapValues(\.offset), completion: found)
    }

    private func noteRefusal(of group: String, _ error: ClientError) {
        let reason = error.code == .broker(.unknownMemberId) ? "it has members at the target" : "\(error)"
        export.note("the offsets of group \(group) are not mirrored: \(reason)")
    }
}
