import MartletBrokerCore
import MartletBytes
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletScrubbing

/// The replicas of this broker, as shard 0 reaches them on their own shards.
final class LocalReplicas {
    struct Facts: Sendable {
        let offsets: Range<Int64>
        let segments: [LogSlice]
        let highWatermark: Int64
        let corruptOffsets: [Range<Int64>]
        let isRepairing: Bool
        let hasRemoteRecords: Bool
    }

    private static let pollInterval = Interval.milliseconds(100)

    let view: ClusterView
    let loop: EventLoop
    let pool: BlockingPool
    let host: PartitionHost
    let log = Logger(label: "scrubber")
    /// These two count from the broker's start.
    private(set) var readBytes: Int64 = 0
    private(set) var badFiles: Int64 = 0

    init(shard: ShardContext, pool: BlockingPool) {
        view = shard.view
        loop = shard.loop
        host = shard.partitions
        self.pool = pool
    }

    // MARK: Metadata

    /// The partitions of which this broker has a replica, in the order of a pass.
    func keys(in topics: some Sequence<TopicImage>) -> [TopicIDPartition] {
        let node = view.nodeID
        return topics.sorted { $0.id < $1.id }.flatMap { topic in
            let own = topic.partitions.indices.filter { topic.partitions[$0].replicas.contains(node) }
            return own.map { TopicIDPartition(topicID: topic.id, partition: Int32($0)) }
        }
    }

    /// nil if this broker has no replica of the partition.
    func state(of key: TopicIDPartition) -> PartitionState? {
        let index = Int(key.partition)
        guard let states = view.image.topics[key.topicID]?.partitions, states.indices.contains(index) else {
            return nil
        }
        return states[index].replicas.contains(view.nodeID) ? states[index] : nil
    }

    func name(of key: TopicIDPartition) -> TopicPartition {
        TopicPartition(topic: view.image.topics[key.topicID]?.name ?? "\(key.topicID)", partition: key.partition)
    }

    /// Only such a replica is known to have the leader's history. Another may have yet to truncate its log.
    func isInSync(_ key: TopicIDPartition, in epoch: LeaderEpoch) -> Bool {
        guard let state = state(of: key) else { return false }
        return state.leaderEpoch == epoch && state.inSyncReplicas.contains(view.nodeID)
    }

    // MARK: Logs

    private func call<Value: Sendable>(
        _ key: TopicIDPartition, completion: @escaping (Result<Value, ScrubFailure>) -> Void,
        work: @escaping @Sendable (HostedPartition, @escaping (Result<Value, ScrubFailure>) -> Void) -> Void
    ) {
        let shard = host.environment.owner(of: key.topicID, key.partition)
        host.call(
            shard, key.topicID, key.partition, mustLead: false,
            { served, reply in
                switch served {
                case .success(let hosted): work(hosted, reply)
                case .failure(let refusal):
                    let isOffline = refusal.error == .kafkaStorageError
                    reply(.failure(isOffline ? .unreadable("its log cannot be opened") : .busy))
                }
            }, completion: completion)
    }

    func describe(_ key: TopicIDPartition, completion: @escaping (Result<Facts, ScrubFailure>) -> Void) {
        call(key, completion: completion) { hosted, reply in
            let facts = Facts(
                offsets: hosted.log.storedOffsets, segments: hosted.log.storedSlices,
                highWatermark: hosted.replica.highWatermark, corruptOffsets: hosted.log.corruptOffsets,
                isRepairing: hosted.repair.isActive, hasRemoteRecords: hosted.log.hasRemoteRecords)
            reply(.success(facts))
        }
    }

    func scrub(_ target: ScrubTarget, of key: TopicIDPartition, completion: @escaping (LogScrub.Outcome) -> Void) {
        let counted = { [self] (outcome: LogScrub.Outcome) in
            if case .success(let reading) = outcome { readBytes += reading.bytes }
            completion(outcome)
        }
        call(key, completion: counted) { [pool] hosted, reply in hosted.scrub(target, on: pool, completion: reply) }
    }

    /// See `PartitionTiering.verifyRemoteRecords`.
    func verifyRemoteRecords(of key: TopicIDPartition, from offset: Int64, completion: @escaping (Bool) -> Void) {
        let verified = { (result: Result<Bool, ScrubFailure>) in completion((try? result.get()) ?? false) }
        call(key, completion: verified) { hosted, reply in
            hosted.tiering.verifyRemoteRecords(from: offset) { reply(.success($0)) }
        }
    }

    /// Has a log recovered from its files.
    func report(badFile: String, at offset: Int64, of key: TopicIDPartition) {
        badFiles += 1
        log.error(
            "a file is missing or damaged: the log is recovered",
            metadata: ["partition": "\(name(of: key))", "file": "\(badFile)"])
        call(key, completion: { (_: Result<Void, ScrubFailure>) in }) { hosted, reply in
            hosted.repair.reportBadFile(at: offset)
            reply(.success(()))
        }
    }

    /// Has the known damage of a log repaired, also if an earlier repair has given up.
    func repair(_ key: TopicIDPartition) {
        call(key, completion: { (_: Result<Void, ScrubFailure>) in }) { hosted, reply in
            if let offsets = hosted.log.corruptOffsets.first { _ = hosted.repair.report(offsets) }
            reply(.success(()))
        }
    }

    /// Waits for a moment, and then until no repair of the log is under way.
    func waitForRepair(of key: TopicIDPartition, completion: @escaping () -> Void) {
        loop.schedule(after: Self.pollInterval) { [self] in
            describe(key) { [self] result in
                guard case .success(let facts) = result, facts.isRepairing else { return completion() }
                waitForRepair(of: key, completion: completion)
            }
        }
    }

    /// Has intact batches replaced by those of other replicas, and waits until that has succeeded or failed.
    func replace(_ ranges: [Range<Int64>], of key: TopicIDPartition, completion: @escaping () -> Void) {
        let marked = { [self] (_: Result<Void, ScrubFailure>) in
            repair(key)
            waitForRepair(of: key, completion: completion)
        }
        call(key, completion: marked) { hosted, reply in
            hosted.runQuery(hosted.log.markDamaged(ranges)) { _ in reply(.success(())) }
        }
    }

    // MARK: Reads for comparisons

    /// Reads offsets from the disk, through any number of segments. It stops early after `ScrubRate.largestSlice` bytes.
    ///
    /// - Parameters:
    ///   - epoch: if given, only committed records are read, and the replica has to be in sync in this leader epoch.
    ///   - completion: gets nil if the offsets cannot be read now.
    func read(
        _ offsets: Range<Int64>, of key: TopicIDPartition, committedIn epoch: LeaderEpoch?,
        completion: @escaping (ScrubReading?) -> Void
    ) {
        if let epoch, !isInSync(key, in: epoch) { return completion(nil) }
        describe(key) { [self] result in
            guard case .success(let facts) = result else { return completion(nil) }
            let wanted = epoch == nil ? offsets : offsets.clamped(to: Int64.min..<facts.highWatermark)
            let plan = SlicePlan(segments: facts.segments, within: [wanted], sliceBytes: ScrubRate.largestSlice)
            let nothing = ScrubReading(endOffset: offsets.upperBound, digestOffsets: offsets)
            read(plan, of: key, addingTo: nothing, completion: completion)
        }
    }

    private func read(
        _ plan: SlicePlan, of key: TopicIDPartition, addingTo total: ScrubReading,
        completion: @escaping (ScrubReading?) -> Void
    ) {
        var plan = plan
        var total = total
        guard let slice = plan.begin() else { return completion(total) }
        guard total.bytes < ScrubRate.largestSlice else {
            total.endOffset = slice.offsets.lowerBound
            return completion(total)
        }
        scrub(.batches(slice, digestOffsets: total.digest.offsets), of: key) { [self] outcome in
            if case .failure(.badFile(let file, let offset)) = outcome { report(badFile: file, at: offset, of: key) }
            guard case .success(let reading) = outcome else { return completion(nil) }
            plan.finish(slice, at: reading.endOffset)
            total.digest.add(reading.digest)
            total.bytes += reading.bytes
            total.hasRecords = total.hasRecords || reading.hasRecords
            read(plan, of: key, addingTo: total, completion: completion)
        }
    }
}
