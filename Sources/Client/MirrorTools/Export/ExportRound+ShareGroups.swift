import MartletAdminCore
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMirroring

/// The settings and start offsets of share groups.
extension ExportRound {
    private typealias Starts = [TopicPartition: Int64]

    /// Ends the export if a group is refused. Its workers would otherwise skip their jobs at the target.
    ///
    /// - Parameter starts: where the mirrored topics start.
    func exportShareGroups(
        _ surveyed: [String: Result<SourceShareGroup, ClientError>], starts: [TopicPartition: Int64],
        completion: @escaping () -> Void
    ) {
        let sourceNames = Set(topics.map(\.source.name))
        let ended = step(ExportTrouble.target) { (_: Void) in completion() }
        export.target.changeEach(surveyed.sorted { $0.key < $1.key }, completion: ended) { [self] entry, next in
            let exported: AdminCompletion<Void> = { [self] result in
                guard case .failure(let error) = result, !error.isRetriable else { return next(result) }
                let advice =
                    "Kafka needs share groups, and no worker in this one. Or name the other groups with --group."
                finish(.failure(.refusal("share group \(entry.key) cannot be mirrored: \(error)", advice: advice)))
            }
            let read = orFail(exported) { [self] (group: SourceShareGroup) in
                guard group.mayRead(anyOf: sourceNames) else { return next(.success(())) }
                let configured = orFail(exported) { [self] (_: Void) in
                    setStartOffsets(of: group.name, to: translate(group, starts: starts), completion: exported)
                }
                configure(group, completion: configured)
            }
            read(entry.value)
        }
    }

    /// Sets those of a group's settings that Kafka 4.3 has.
    private func configure(_ group: SourceShareGroup, completion: @escaping AdminCompletion<Void>) {
        var wanted = group.mirroredSettings.filter { $0.key.hasPrefix("share.") }
        let lacking = group.mirroredSettings.keys.filter { wanted[$0] == nil }.sorted()
        if !lacking.isEmpty {
            export.note("share group \(group.name) does not get \(lacking.joined(separator: ", ")), which Kafka lacks")
        }
        // An interrupted export leaves aborted records.
        wanted[GroupSetting.shareIsolationLevel.name] = "read_committed"
        let read = orFail(completion) { [self, wanted] (present: [String: String]) in
            let changes = wanted.filter { present[$0.key] != $0.value }.map {
                SettingOverride(name: $0.key, value: $0.value)
            }
            guard !changes.isEmpty else { return completion(.success(())) }
            export.target.admin.settings.alter(of: .group(group.name), changes, completion: completion)
        }
        export.target.admin.groups.shareSettings(of: group.name, completion: read)
    }

    /// An offset that is older than its table becomes the start of the partition, so that no job is skipped.
    private func translate(_ group: SourceShareGroup, starts: Starts) -> Starts {
        var translated: Starts = [:]
        for (partition, offset) in group.startOffsets {
            guard let exported = exporter.exports[partition], let start = starts[partition] else { continue }
            translated[exported.name] = max(exported.table.translate(offset) ?? start, start)
        }
        return translated
    }

    private func setStartOffsets(of group: String, to offsets: Starts, completion: @escaping AdminCompletion<Void>) {
        let stored = orFail(completion) { (outcomes: PartitionOutcomes) in
            completion(outcomes.combined)
        }
        let described = orFail(completion) { [self] (present: [TopicPartition: ShareProgress]) in
            let due = offsets.filter { present[$0.key]?.start != $0.value }
            guard !due.isEmpty, !exporter.isClosed else { return completion(.success(())) }
            export.target.admin.groups.setStartOffsets(
                of: group, to: due, onDoubt: { [weak export = self.export] in export?.expectLateWrite() },
                completion: stored)
        }
        export.target.admin.groups.progress(ofShareGroup: group, completion: described)
    }
}
