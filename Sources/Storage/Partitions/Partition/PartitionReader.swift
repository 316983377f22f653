import MartletBugInjection
public import MartletBytes
import MartletDiskScheduler
import MartletFiles
public import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletRecords
import MartletReplication
import MartletRuntime

extension HostedPartition {
    /// Begins one look at the partition for a fetch.
    ///
    /// - Parameters:
    ///   - budget: bytes that the response still has space for.
    ///   - atLeastOneBatch: return the first batch even where it is larger than the limits (KIP-74).
    ///   - copies: the count that this read shares with the others of its fetch, if any.
    public func reader(
        _ wanted: FetchPartition, _ options: FetchOptions, budget: Int, atLeastOneBatch: Bool,
        copies: FetchCopies? = nil
    ) -> PartitionReader {
        PartitionReader(
            hosted: self, wanted: wanted, options: options,
            byteLimit: min(budget, Int(max(wanted.partitionMaxBytes, 0))),
            atLeastOneBatch: atLeastOneBatch, copies: copies)
    }

    /// The largest leader epoch not above `epoch` that has records here, and the offset at which it ended. The present
    /// epoch ends at the log's end, even if it has no record yet.
    public func end(ofLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        if let end = log.offset(forLeaderEpoch: epoch) { return end }
        // The log has no record of this epoch or a later one.
        guard epoch >= 0, epoch <= replica.leaderEpoch else { return nil }
        return (epoch == replica.leaderEpoch ? epoch : log.latestLeaderEpoch ?? epoch, log.logEndOffset)
    }
}

/// One look at a partition for a fetch: the checks of Kafka's leader in their order, then whole batches up to the
/// offset at which the client has to stop.
public struct PartitionReader {
    fileprivate let hosted: HostedPartition
    fileprivate let wanted: FetchPartition
    fileprivate let options: FetchOptions
    fileprivate let byteLimit: Int
    fileprivate let atLeastOneBatch: Bool
    fileprivate let copies: FetchCopies?
    /// Set for a read from the log that may keep its file open.
    fileprivate var lease: FileLease?

    private var log: Log { hosted.log }
    /// The broker that follows; nil for a consumer.
    private var follower: NodeID? { options.replicaID < 0 ? nil : NodeID(options.replicaID) }
    /// Consumers may read from followers from version 11 on (KIP-392).
    private var mayReadFollower: Bool { follower == nil && options.version >= 11 }

    /// Why a replica refuses a read; nil if it does not. As in Kafka the epoch is checked before the role, so a
    /// follower too reports which side has stale metadata (KIP-320).
    ///
    /// - Parameter epoch: the leader epoch that the client knows; negative if it knows none.
    public static func refusal(by hosted: HostedPartition, epoch: LeaderEpoch, mustLead: Bool) -> ErrorCode? {
        guard hosted.replica.role != .none else { return .notLeaderOrFollower }
        return hosted.checkLeaderEpoch(epoch) ?? (hosted.replica.isLeader || !mustLead ? nil : .notLeaderOrFollower)
    }

    /// Reads the partition, and calls `completion` at once unless that needs the disk.
    public func read(completion: @escaping (FetchedPartition) -> Void) {
        var fetched = FetchedPartition(index: wanted.index)
        if let pending = read(into: &fetched, rack: nil) {
            pending.finish(completion: completion)
        } else {
            completion(fetched)
        }
    }

    /// Fills in a result that is still empty. It is built in place, since copies would cost more than the read.
    ///
    /// - Parameter rack: where a consumer is, if that is not this broker's rack. It is sent to a replica there
    ///   (KIP-392).
    /// - Returns: nil, unless the result has to come from the disk instead.
    public func read(into fetched: inout FetchedPartition, rack: Name?) -> PendingRead? {
        describe(in: &fetched)
        if let rack, redirect(&fetched, to: rack) { return nil }
        if let error = check(&fetched.header.divergingEpoch) {
            fetched = refused(error)
            return nil
        }
        guard fetched.header.divergingEpoch == nil else { return nil }
        if let follower {
            recordProgress(of: follower, offset: min(wanted.fetchOffset, max(wanted.durableOffset, 0)))
            fetched.readableEnd = feedEnd
        }
        let bound = bound(of: &fetched)
        guard wanted.fetchOffset < bound else {
            if isUndecided { fetched = refused(hosted.repair.isActive ? .kafkaStorageError : .corruptMessage) }
            hosted.tail.visited()
            return nil
        }
        let isThrottled = follower.map { ReplicationThrottle(hosted: hosted).mustWait($0) } ?? false
        if isThrottled || byteLimit < RecordBatchHeader.size && !atLeastOneBatch {
            fetched.leaveOut()
            return nil
        }
        return readRecords(upTo: bound, into: &fetched)
    }

    /// False if the consumer has to read here.
    private func redirect(_ fetched: inout FetchedPartition, to rack: Name) -> Bool {
        guard let leadership = hosted.replica.leadership,
            hosted.checkLeaderEpoch(LeaderEpoch(wanted.currentLeaderEpoch)) == nil,
            let replica = leadership.readReplica(
                for: wanted.fetchOffset, where: { hosted.resources.members.servesConsumers($0, in: rack) })
        else { return false }
        fetched.header.abortedTransactions = nil
        fetched.header.preferredReadReplica = replica.rawValue
        return true
    }

    /// Why the client may not read at its offset; nil if it may, or if its log diverges from this one.
    private func check(_ diverging: inout FetchResponsePartition.EpochEndOffset?) -> ErrorCode? {
        let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
        let isUnknownFollower = follower.map { !hosted.replica.isFollowed(by: $0) } ?? false
        if PlantedBug.epochAdoptedFromFetch.isOn, !isUnknownFollower { adoptEpoch() }
        if let error = PartitionReader.refusal(by: hosted, epoch: epoch, mustLead: !mayReadFollower) { return error }
        // A new replica may learn of its assignment before the leader does.
        if isUnknownFollower { return epoch < 0 ? .notLeaderOrFollower : .unknownLeaderEpoch }
        if PlantedBug.offsetCountedBeforeComparison.isOn, let follower {
            recordProgress(of: follower, offset: min(wanted.fetchOffset, log.logEndOffset))
        }
        let lastFetchedEpoch = LeaderEpoch(wanted.lastFetchedEpoch)
        if lastFetchedEpoch >= 0 {
            guard let end = hosted.end(ofLeaderEpoch: lastFetchedEpoch) else { return .offsetOutOfRange }
            if end.epoch < lastFetchedEpoch || end.endOffset < wanted.fetchOffset {
                diverging = .init(epoch: end.epoch.rawValue, endOffset: end.endOffset)
                return nil
            }
        }
        if follower != nil, hosted.tiering.sendsToBucket(follower: wanted) { return .offsetMovedToTieredStorage }
        if let follower, mayHaveDeletedOtherRecords(follower) {
            // The unknown epoch tells the follower that the logs have nothing in common, so it begins again at this offset.
            diverging = .init(epoch: LeaderEpoch.unknown.rawValue, endOffset: log.logStartOffset)
            return nil
        }
        return wanted.fetchOffset < log.logStartOffset || wanted.fetchOffset > log.logEndOffset
            ? .offsetOutOfRange : nil
    }

    /// Whether the follower's log starts at a higher offset than the leader's, and has no record whose epoch could be compared.
    /// It then has to begin again at the leader's start. Otherwise:
    ///
    /// 1. Leader A is the only in-sync replica. It accepts the offsets 100 to 149, deletes all its records, and fails.
    /// 2. B is elected uncleanly, and gives these offsets to other records. A returns, and fetches from offset 150.
    /// 3. A is elected. The other replicas adopt its start, and delete records that nobody has asked to delete.
    private func mayHaveDeletedOtherRecords(_ follower: NodeID) -> Bool {
        guard wanted.isFromEmptyLog, wanted.lastFetchedEpoch < 0 else { return false }
        guard wanted.logStartOffset > log.logStartOffset else { return false }
        return hosted.replica.leadership?.isKnownToAgree(follower, brokerEpoch: options.replicaEpoch) == false
    }

    private func readRecords(upTo bound: Int64, into fetched: inout FetchedPartition) -> PendingRead? {
        guard wanted.fetchOffset >= log.localStartOffset else {
            addRemoteRecords(to: &fetched)
            return nil
        }
        if let read = hosted.tail.read(
            from: wanted.fetchOffset, maximumBytes: byteLimit, upTo: bound, atLeastOneBatch: atLeastOneBatch),
            read.byteCount < HostedPartition.fileThreshold
        {
            fetched.add(read)
            accountForRecords(in: &fetched, upTo: bound)
            return nil
        }
        var reader = self
        reader.lease = hosted.resources.environment.fileLeases.take()
        return reader.readLog(upTo: bound, into: &fetched)
    }

    private func readLog(upTo bound: Int64, into fetched: inout FetchedPartition) -> PendingRead? {
        hosted.resources.disk.descriptors.trimIfUrgent()
        hosted.resources.disk.descriptors.touch(log)
        let copyLimit = lease == nil ? makeCopyLimit() : nil
        switch log.read(
            from: wanted.fetchOffset, maximumBytes: byteLimit, upTo: bound, atLeastOneBatch: atLeastOneBatch,
            copyingWithin: copyLimit)
        {
        case .ready(.bytes(let read)):
            guard isCached(read) else { return readLater(.ready(.bytes(read)), into: &fetched) }
            add(read, to: &fetched)
        case .ready(let outcome): add(outcome, to: &fetched)
        case .failed(let error): fetched = failed(error)
        case .needsDisk(let job): return readLater(.needsDisk(job), into: &fetched)
        }
        return nil
    }

    private func makeCopyLimit() -> ChargedCopies {
        let budget = follower == nil ? hosted.resources.loop.options.memory : nil
        return ChargedCopies(copies ?? FetchCopies(), chargedTo: budget)
    }

    /// Refuses the read if the disk does not respond, since the other partitions of the fetch would wait for it too.
    private func readLater(_ query: LogQueryResult<LogReadOutcome>, into fetched: inout FetchedPartition)
        -> PendingRead?
    {
        guard hosted.resources.disk.isStalled(hosted.directory) else { return PendingRead(self, query) }
        fetched = refused(.kafkaStorageError)
        return nil
    }

    private func adoptEpoch() {
        guard let inSync = hosted.replica.leadership?.inSyncReplicas else { return }
        let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
        _ = hosted.apply(ReplicaAssignment(role: .leader, leaderEpoch: epoch, replicas: inSync, inSyncReplicas: inSync))
    }

    /// A follower's fetch shows which records it has stored.
    private func recordProgress(of follower: NodeID, offset: Int64) {
        let resources = hosted.resources
        hosted.replica.followerFetched(
            follower, options.replicaEpoch, from: offset, logStartOffset: wanted.logStartOffset,
            now: resources.loop.now, into: &resources.outcomes.acknowledgements)
        if hosted.replica.hasInSyncCandidate { resources.outcomes.changing.append(hosted) }
    }

    fileprivate func finish(_ query: LogQueryResult<LogReadOutcome>, completion: @escaping (FetchedPartition) -> Void) {
        if case .ready(.bytes(let read)) = query { return load(read, completion: completion) }
        hosted.runQuery(query) { result in
            switch result {
            case .success(.bytes(let read)) where !isCached(read): load(read, completion: completion)
            case .success(let outcome): completion(fetched(outcome))
            case .failure(let error): completion(failed(error))
            }
        }
    }

    /// Whether the response can be written without a wait for the disk.
    private func isCached(_ read: LogRead) -> Bool { log.isRecent(read) || (try? read.isCached()) ?? false }

    /// Reads uncached records on the blocking pool, so that writing the response does not wait for the disk.
    private func load(_ read: LogRead, completion: @escaping (FetchedPartition) -> Void) {
        // The segment may be deleted meanwhile, and with it the list of its aborted transactions.
        let committed = options.readsCommitted ? fetched(.bytes(read)) : nil
        hosted.resources.read(in: hosted.directory, job: { FileError.caught(read.load) }) { error in
            completion(error.map(failed) ?? committed ?? fetched(.bytes(read)))
        }
    }

    // MARK: Feeds and offsets

    /// The feed that this fetch subscribes to.
    public static func feed(of replica: Partition, _ options: FetchOptions) -> PartitionFeed {
        options.replicaID < 0 ? replica.consumers : replica.followers
    }

    /// A fetch that waits compares this with its feed to learn whether it has missed something. It would read again
    /// without end if it were given any other offset.
    private var feedEnd: Int64 { PartitionReader.feed(of: hosted.replica, options).end }

    /// Fills in the partition's offsets.
    private func describe(in fetched: inout FetchedPartition) {
        fetched.header.highWatermark = hosted.replica.highWatermark
        fetched.header.lastStableOffset = hosted.replica.lastStableOffset
        fetched.header.logStartOffset = log.logStartOffset
        if options.readsCommitted { fetched.header.abortedTransactions = [] }
        let feed = PartitionReader.feed(of: hosted.replica, options)
        fetched.readableEnd = feed.end
        fetched.generation = feed.generation
    }

    /// The offset at which the client has to stop.
    private func bound(of fetched: inout FetchedPartition) -> Int64 {
        if follower != nil { return log.writtenOffset }
        guard options.readsCommitted else { return fetched.header.highWatermark }
        return min(fetched.header.lastStableOffset, log.firstUndecidedOffset(from: wanted.fetchOffset) ?? .max)
    }

    /// Whether the client must not get the next record, because damage hides how its transaction has ended.
    private var isUndecided: Bool {
        options.readsCommitted && log.firstUndecidedOffset(from: wanted.fetchOffset) == wanted.fetchOffset
    }

    // MARK: Results

    private func refused(_ error: ErrorCode) -> FetchedPartition { FetchedPartition(index: wanted.index, error: error) }

    private func failed(_ error: FileError) -> FetchedPartition {
        hosted.resources.log.error(
            "a read failed",
            metadata: ["topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition), "error": "\(error)"])
        if error.isMissing { hosted.repair.reportBadFile(at: wanted.fetchOffset) }
        return refused(.kafkaStorageError)
    }

    private func fetched(_ outcome: LogReadOutcome) -> FetchedPartition {
        var fetched = FetchedPartition(index: wanted.index)
        describe(in: &fetched)
        add(outcome, to: &fetched)
        return fetched
    }

    private func add(_ outcome: LogReadOutcome, to fetched: inout FetchedPartition) {
        switch outcome {
        case .bytes(let read): add(read, to: &fetched)
        case .empty: fetched.leaveOut()
        // The segment has left the disk while the read was waiting.
        case .offsetOutOfRange where (log.logStartOffset..<log.localStartOffset).contains(wanted.fetchOffset):
            addRemoteRecords(to: &fetched)
        case .offsetOutOfRange: fetched = refused(.offsetOutOfRange)
        case .corrupt(let offsets):
            let isBeingRepaired = hosted.repair.report(offsets)
            if follower == nil, log.tier?.offsets.contains(wanted.fetchOffset) == true {
                return addRemoteRecords(to: &fetched)
            }
            fetched = refused(isBeingRepaired ? .kafkaStorageError : .corruptMessage)
        }
    }

    /// Adds records from the bucket if they have been downloaded. It never waits for them.
    private func addRemoteRecords(to fetched: inout FetchedPartition) {
        // A follower is sent to the bucket by its next request.
        guard follower == nil else {
            fetched = refused(.kafkaStorageError)
            return
        }
        fetched.isRemote = true
        switch hosted.tiering.block(at: wanted.fetchOffset) {
        case .ready(let block, let aborted):
            let read = TailRead(
                block.batches, end: block.offsets.upperBound, from: wanted.fetchOffset, maximumBytes: byteLimit,
                upTo: bound(of: &fetched), atLeastOneBatch: atLeastOneBatch)
            guard let read else { return fetched.leaveOut() }
            fetched.add(read)
            if options.readsCommitted { fetched.header.abortedTransactions = Self.rows(of: aborted) }
        case .downloading:
            fetched.leaveOut()
        case .failed(let error):
            fetched = refused(error)
        }
    }

    private func add(_ read: LogRead, to fetched: inout FetchedPartition) {
        // The reader has caught up, and comes back for what is written next.
        if read.nextOffset >= bound(of: &fetched) { hosted.tail.visited() }
        fetched.add(read, lease: lease)
        accountForRecords(in: &fetched, upTo: read.nextOffset)
    }

    /// Counts the records as traffic or for a throttle, and lists the aborted transactions among them.
    private func accountForRecords(in fetched: inout FetchedPartition, upTo end: Int64) {
        if follower == nil {
            hosted.traffic.add(bytes: fetched.byteCount, now: hosted.resources.loop.now)
        } else {
            ReplicationThrottle(hosted: hosted).sent(fetched.byteCount)
        }
        guard options.readsCommitted else { return }
        fetched.header.abortedTransactions = Self.rows(of: log.abortedTransactions(from: wanted.fetchOffset, to: end))
    }

    private static func rows(of aborted: [AbortedTransaction]) -> [FetchResponsePartition.AbortedTransaction] {
        aborted.map { .init(producerId: $0.producerID, firstOffset: $0.firstOffset) }
    }
}

/// A read of a partition that needs the disk.
public final class PendingRead {
    private let reader: PartitionReader
    private let query: LogQueryResult<LogReadOutcome>

    fileprivate init(_ reader: PartitionReader, _ query: LogQueryResult<LogReadOutcome>) {
        self.reader = reader
        self.query = query
    }

    /// Reads on the blocking pool. `completion` is never called at once.
    public func finish(completion: @escaping (FetchedPartition) -> Void) {
        reader.finish(query, completion: completion)
    }
}
