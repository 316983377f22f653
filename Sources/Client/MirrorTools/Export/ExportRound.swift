import MartletAdminCore
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring
import MartletRuntime
import MartletServerAdmin

/// One round of an export: it surveys both clusters, creates and aligns the mirrored topics, hands new partitions to the exporter, and commits
/// the offsets of groups. No topic of the target is changed before it is known to have only this mirror's records.
final class ExportRound {
    /// A mirrored topic has so many replicas if the target has the brokers, or more if its source has.
    private static let replicationFactor: Int16 = 3

    /// A partition that both clusters have.
    struct Pair {
        let partition: TopicPartition
        let topic: SourceTopic
        let exported: SourceTopic
        /// When the bounds were requested.
        let requestedAt: WallTime
        var source: Range<Int64> = 0..<0
        var target: Range<Int64> = 0..<0
    }

    let exporter: RecordExporter
    /// The journal's tables that the exporter has not got, by the partitions of the mirrored topics; nil until it was read.
    var stored: [TopicPartition: OffsetTable]?
    unowned let export: MirrorExport
    /// The partitions whose positions the source had refused before this round asked for its bounds.
    let outOfRange: Set<TopicPartition>
    var topics: [(source: SourceTopic, exported: SourceTopic)] = []
    var pairs: [Pair] = []
    /// Whether every selected partition is being mirrored.
    var isComplete = true
    private var completion: ((Result<Bool, ExportTrouble>) -> Void)?

    init(_ export: MirrorExport, _ exporter: RecordExporter, stored: [TopicPartition: OffsetTable]?) {
        self.export = export
        self.exporter = exporter
        self.stored = stored
        outOfRange = Set(exporter.exports.filter(\.value.isOutOfRange).keys)
    }

    /// - Parameter completion: receives whether the round was complete. It is not called if the exporter is closed before.
    func run(completion: @escaping (Result<Bool, ExportTrouble>) -> Void) {
        self.completion = completion
        // The target's id and its brokers are needed from the first round on.
        export.target.describeCluster(topics: [], completion: step(ExportTrouble.target) { [self] _ in surveySource() })
    }

    private func surveySource() {
        export.source.admin.survey.topics(
            export.settings.topics,
            completion: step(ExportTrouble.source) { [self] cluster, topics in
                guard cluster.clusterId == nil || cluster.clusterId != export.target.metadata.clusterId else {
                    throw ExportTrouble.refusal(
                        "\(export.settings.source) is the target itself", advice: "-b names the cluster to mirror into."
                    )
                }
                for remark in export.settings.topics.remarks(on: cluster.topics.keys) { export.note(remark) }
                let selected = topics.filter(isNoLoop)
                if stored == nil {
                    takeOver { [self] in surveyTargets(of: selected) }
                } else {
                    surveyTargets(of: selected)
                }
            })
    }

    /// Returns a completion that goes on with the round, or ends it.
    func step<Value>(_ side: @escaping (ClientError) -> ExportTrouble, _ next: @escaping (Value) throws -> Void) -> (
        Result<Value, ClientError>
    ) -> Void {
        { [self] result in
            guard !exporter.isClosed, completion != nil else { return }
            do { try next(result.mapError(side).get()) } catch {
                finish(.failure(error as? ExportTrouble ?? .doubt("\(error)")))
            }
        }
    }

    func finish(_ result: Result<Bool, ExportTrouble>) {
        completion.take()?(result)
    }

    private func isNoLoop(_ topic: SourceTopic) -> Bool {
        let cluster = export.target.metadata.clusterId ?? ""
        guard export.settings.topics.closesLoop(topic.name, settings: topic.settings, targetCluster: cluster) else {
            return true
        }
        export.note("topic \(topic.name) is not mirrored: it has come from the target")
        return false
    }

    /// Fences the mirror's previous run, which ends its transaction, and only then reads the journal.
    private func takeOver(completion: @escaping () -> Void) {
        let settings = [
            (TopicKey.cleanupPolicy.name, "compact"), (TopicKey.segmentBytes.name, "\(16 << 20)"),
        ]
        let journal = NewTopic(
            name: export.journalName, partitionCount: 1, replicationFactor: replicas(atLeast: 1),
            configuration: settings)
        create([journal]) { [self] in
            exporter.producer.initTransactions(
                completion: step(ExportRound.doubting) { [self] in
                    ExportJournal.readTables(
                        from: journal.name, client: export.target,
                        completion: step(ExportRound.doubting) { [self] tables in
                            stored = tables
                            completion()
                        })
                })
        }
    }

    /// A producer is initialized only once, so the next attempt needs another exporter.
    private static func doubting(_ error: ClientError) -> ExportTrouble {
        error.isRetriable ? .doubt("the target: \(error)") : .target(error)
    }

    private func replicas(atLeast count: Int16) -> Int16 {
        min(max(count, ExportRound.replicationFactor), Int16(clamping: max(export.target.metadata.brokers.count, 1)))
    }

    private func create(_ new: [NewTopic], completion: @escaping () -> Void) {
        guard !new.isEmpty else { return completion() }
        export.target.admin.topics.create(new) { [self] results in
            var outcome = Result<Void, ClientError>.success(())
            for case .failure(let error) in results.map(\.result) where error.code != .broker(.topicAlreadyExists) {
                outcome = .failure(error)
            }
            step(ExportTrouble.target, completion)(outcome)
        }
    }

    /// A new mirrored topic gets its settings in the next round, when the target has told its keys and defaults, and before any record.
    private func surveyTargets(of sources: [SourceTopic]) {
        let selection = export.settings.topics
        let names = Set(sources.map { selection.targetName(of: $0.name) })
        if sources.isEmpty { export.note("no topic of the source matches \(selection.included)") }
        export.target.admin.survey.topics(
            where: names.contains,
            completion: step(ExportTrouble.target) { [self] _, found in
                let exports = Dictionary(found.map { ($0.name, $0) }) { first, _ in first }
                for (partition, exported) in exporter.exports
                where exports[exported.name.topic]?.id.mayBe(exported.table.targetId) != true {
                    throw ExportTrouble.doubt("\(partition.topic) or its mirrored topic was deleted")
                }
                var missing: [NewTopic] = []
                for source in sources {
                    let name = selection.targetName(of: source.name)
                    if let exported = exports[name] {
                        topics.append((source, exported))
                    } else {
                        let replicas = replicas(atLeast: source.replicationFactor)
                        missing.append(
                            NewTopic(name: name, partitionCount: source.partitionCount, replicationFactor: replicas))
                    }
                }
                isComplete = missing.isEmpty
                create(missing, completion: findBounds)
            })
    }

    private func findBounds() {
        let now = export.eventLoop.wallTime
        pairs = topics.flatMap { topic, exported in
            (0..<min(topic.partitionCount, exported.partitionCount)).map {
                Pair(
                    partition: TopicPartition(topic: topic.name, partition: $0), topic: topic, exported: exported,
                    requestedAt: now)
            }
        }
        let partitions = pairs.map(\.partition)
        export.source.bounds(
            of: partitions,
            completion: step(ExportTrouble.source) { [self] sources in
                export.target.bounds(
                    of: partitions.map(export.targetName),
                    completion: step(ExportTrouble.target) { [self] targets in
                        for (index, partition) in partitions.enumerated() {
                            pairs[index].source = sources[partition] ?? 0..<0
                            pairs[index].target = targets[export.targetName(of: partition)] ?? 0..<0
                        }
                        try checkPartitions()
                    })
            })
    }

    /// Gives the mirrored topics the settings and the number of partitions that their sources have.
    func align(_ rest: ArraySlice<(source: SourceTopic, exported: SourceTopic)>, completion: @escaping () -> Void) {
        for (index, (source, exported)) in zip(rest.indices, rest) {
            let (changes, remarks) = source.changes(ofExported: exported, overrides: export.settings.topicOverrides)
            for remark in remarks { export.note(remark) }
            let next = step(ExportRound.refusingSettings) { [self] in
                align(rest[(index + 1)...], completion: completion)
            }
            let widen = { [self] in
                guard source.partitionCount > exported.partitionCount else { return next(.success(())) }
                isComplete = false
                export.target.admin.topics.createPartitions(of: exported.name, count: source.partitionCount) { result in
                    // A broker's metadata may not show yet what the round before has added.
                    next(result.flatMapError { $0.code == .broker(.invalidPartitions) ? .success(()) : .failure($0) })
                }
            }
            if !changes.isEmpty {
                return export.target.admin.settings.alter(
                    of: .topic(exported.name), changes.map(SettingOverride.init),
                    completion: step(ExportRound.refusingSettings, widen))
            }
            if source.partitionCount > exported.partitionCount { return widen() }
        }
        completion()
    }

    private static func refusingSettings(_ error: ClientError) -> ExportTrouble {
        [.broker(.invalidConfig), .broker(.policyViolation)].contains(error.code)
            ? .refusal(
                "\(error)", advice: "--set KEY=VALUE gives the mirrored topics another value than the source has.")
            : .target(error)
    }
}
