import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletLogStorage
import MartletMetadata

/// What a complete restore point has of one topic.
struct TopicBackup: Sendable {
    let point: RestorePoint
    let topic: TopicImage
    /// One request for each group, without the id of the new topic.
    var positions: [RestorePositionsRequest] = []
    /// See `TopicRestore.committedProducers`.
    var committedProducers: Set<Int64> = []
    var hasOpenTransactions = false
    /// At most one element.
    var expired: [ExpiredRecords] = []
    var losses: [TopicIDPartition: PartitionLoss] = [:]
    /// The partitions of `__consumer_offsets` and of `__transaction_state` that are left out.
    var damagedGroupLogs: [TopicIDPartition] = []
    var damagedTransactionLogs: [TopicIDPartition] = []

    /// The point with the pointers that a restore needs after its start: those of the topic and of the groups.
    var pinnedPoint: RestorePoint {
        let groupLogs = point.image.topics[TopicName.consumerOffsets]?.partitionKeys ?? []
        return point.keepingPointers(of: Set(topic.partitionKeys + groupLogs).subtracting(damagedGroupLogs))
    }

    /// Where a partition ended at the point. With `remote.log.copy.disable`, that is beyond its pointer.
    func endOffset(of partition: TopicIDPartition) -> Int64 {
        let reported = point.shortfalls.first { $0.partition == partition }?.endOffset
        return max(reported ?? 0, point.image.remote[partition].offsets.upperBound)
    }
}

extension RestorePoint {
    fileprivate func keepingPointers(of partitions: Set<TopicIDPartition>) -> RestorePoint {
        let others = image.remote.sortedPointers.map(\.partition).filter { !partitions.contains($0) }
        let removals = RemoteRecord.records(of: others.map { PointerChange($0, to: RemotePointer()) })
        guard let image = ClusterImage(replaying: image.snapshotRecords() + removals.map(MetadataRecord.remote)) else {
            preconditionFailure("a snapshot can be replayed")
        }
        return RestorePoint(
            name: name, clusterID: clusterID, image: image, shortfalls: shortfalls, retentionDefaults: retentionDefaults
        )
    }
}

/// Reads a `TopicBackup` from the bucket. It changes nothing, and downloads the topic's records only if damage is allowed.
final class TopicBackupReader {
    private var backup: TopicBackup
    /// The point with the topic's pointers alone.
    private let topicPoint: RestorePoint
    private let allowsDamage: Bool
    private let store: StoreID
    private let bucket: Bucket
    private let replay: any CoordinatorReplay

    init(
        of topic: TopicImage, in point: RestorePoint, allowsDamage: Bool, store: StoreID, bucket: Bucket,
        replay: any CoordinatorReplay
    ) {
        backup = TopicBackup(point: point, topic: topic)
        topicPoint = point.keepingPointers(of: Set(topic.partitionKeys))
        self.allowsDamage = allowsDamage
        self.store = store
        self.bucket = bucket
        self.replay = replay
    }

    func run(completion: @escaping RemoteCompletion<TopicBackup>) {
        let steps = [findDamage, findExpiredRecords, findOpenTransactions, loadGroups, loadTransactions]
        let loaded = orFail(completion) { [self] in
            backup.committedProducers = replay.committedProducers
            let found = orFail(completion) { [self] (positions: [RestorePositionsRequest]) in
                backup.positions = positions
                completion(.success(backup))
            }
            found(replay.positions(committing: backup.committedProducers))
        }
        steps.forEach(limit: 1, { step, done in step(done) }, completion: loaded)
    }

    private func findDamage(done: @escaping RemoteCompletion<Void>) {
        if allowsDamage {
            return LossForecast(of: topicPoint, in: bucket).run { [self] result in
                done(result.map { backup.losses = $0 })
            }
        }
        let scanned = orFail(done) { (damage: [Damage]) in
            guard let first = damage.first else { return done(.success(())) }
            done(.failure(first.error))
        }
        ReferenceScan(bucket: bucket).findDamage(in: topicPoint.image, store: store, completion: scanned)
    }

    private func findExpiredRecords(done: @escaping RemoteCompletion<Void>) {
        let forecast = ExpiryForecast(of: topicPoint, in: bucket, now: bucket.environment.wallTime)
        forecast.run(with: RestoredRetention(of: topicPoint)) { [self] result in
            done(result.map { backup.expired = $0 })
        }
    }

    /// A manifest that does not tell counts as having one.
    private func findOpenTransactions(done: @escaping RemoteCompletion<Void>) {
        let examine = { [self] (location: ObjectRange, done: @escaping RemoteCompletion<Void>) in
            bucket.readManifest(at: location) { [self] result in
                if case .failure(let error) = result, !error.isDamage { return done(.failure(error)) }
                let summary = try? result.get().summary
                if summary == nil || summary?.firstUnstableOffset != nil { backup.hasOpenTransactions = true }
                done(.success(()))
            }
        }
        let manifests = topicPoint.image.remote.sortedPointers.compactMap(\.pointer.manifest)
        manifests.forEach(limit: Bucket.parallelRequests, examine, completion: done)
    }

    private func loadGroups(done: @escaping RemoteCompletion<Void>) {
        replay.load(topic: TopicName.consumerOffsets, of: backup.point, from: bucket, allowsDamage: allowsDamage) {
            [self] result in
            done(result.map { backup.damagedGroupLogs = $0 })
        }
    }

    /// The running coordinators cannot tell how a transaction of the point ends, because its producer has gone on since.
    /// Nor may all open ones be aborted:
    ///
    /// 1. A transaction commits. At the cut, partition 0 has its marker, and that of partition 1 is on its way.
    /// 2. The restore aborts it in partition 1, and readers get half of it.
    private func loadTransactions(done: @escaping RemoteCompletion<Void>) {
        guard backup.hasOpenTransactions || replay.hasPendingOffsets else { return done(.success(())) }
        // The producers of a mirrored topic belong to another cluster.
        guard backup.point.image.mirrors.topics[backup.topic.id]?.isPromoted != false else { return done(.success(())) }
        replay.load(topic: TopicName.transactionState, of: backup.point, from: bucket, allowsDamage: allowsDamage) {
            [self] result in
            done(result.map { backup.damagedTransactionLogs = $0 })
        }
    }
}
