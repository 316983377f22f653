import BugInjection
public import Bytes
import Files
public import KafkaProtocol
import LogStorage
import MartletLogging
import Replication

extension HostedPartition {
    /// Begins one look at the partition for a fetch.
    ///
    /// - Parameters:
    ///   - budget: bytes that the response still has space for.
    ///   - atLeastOneBatch: return the first batch even where it is larger than the limits (KIP-74).
    public func reader(
        _ wanted: FetchPartition, _ options: FetchOptions, budget: Int, atLeastOneBatch: Bool
    ) -> PartitionReader {
        PartitionReader(
            hosted: self, wanted: wanted, options: options,
            byteLimit: min(budget, Int(max(wanted.partitionMaxBytes, 0))),
            atLeastOneBatch: atLeastOneBatch)
    }

    /// The largest leader epoch not above `epoch` that has records here, and the offset at which it ended. The present epoch ends
    /// at the log's end, even if it has no record yet.
    public func end(ofLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        if let end = log.offset(forLeaderEpoch: epoch) { return end }
        // The log has no record of this epoch or a later one.
        guard epoch >= 0, epoch <= replica.leaderEpoch else { return nil }
        return (epoch == replica.leaderEpoch ? epoch : log.latestLeaderEpoch ?? epoch, log.logEndOffset)
    }
}

/// One look at a partition for a fetch: the checks of Kafka's leader in their order, then whole batches up to the offset at which
/// the client has to stop.
public struct PartitionReader {
    fileprivate let hosted: HostedPartition
    fileprivate let wanted: FetchPartition
    fileprivate let options: FetchOptions
    fileprivate let byteLimit: Int
    fileprivate let atLeastOneBatch: Bool
    /// The log's response, if the records have to be read from the disk.
    private var pending: PendingRead?

    fileprivate init(
        hosted: HostedPartition, wanted: FetchPartition, options: FetchOptions, byteLimit: Int, atLeastOneBatch: Bool
    ) {
        self.hosted = hosted
        self.wanted = wanted
        self.options = options
        self.byteLimit = byteLimit
        self.atLeastOneBatch = atLeastOneBatch
    }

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

    /// Sends a consumer to a replica in its rack (KIP-392). nil if the consumer has to read here.
    ///
    /// - Parameter rack: where the consumer is. This broker is in another one.
    public func redirected(to rack: Name) -> FetchedPartition? {
        guard let leadership = hosted.replica.leadership,
            hosted.checkLeaderEpoch(LeaderEpoch(wanted.currentLeaderEpoch)) == nil,
            let replica = leadership.readReplica(
                for: wanted.fetchOffset, where: { hosted.resources.members.isActive($0, in: rack) })
        else { return nil }
        var marks = marks
        marks.abortedTransactions = nil
        marks.preferredReadReplica = replica.rawValue
        return FetchedPartition(marks, upTo: feedEnd)
    }

    /// The result if it needs no disk access; nil if `readFromDisk` has to follow.
    public mutating func read() -> FetchedPartition? {
        let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
        let isUnknownFollower = follower.map { !hosted.replica.isFollowed(by: $0) } ?? false
        if PlantedBug.epochAdoptedFromFetch.isOn, !isUnknownFollower { adoptEpoch() }
        if let error = PartitionReader.refusal(by: hosted, epoch: epoch, mustLead: !mayReadFollower) {
            return refused(error)
        }
        // A new replica may learn of its assignment before the leader does.
        if isUnknownFollower { return refused(epoch < 0 ? .notLeaderOrFollower : .unknownLeaderEpoch) }
        var marks = marks
        if PlantedBug.offsetCountedBeforeComparison.isOn, let follower {
            noteProgress(of: follower, min(wanted.fetchOffset, log.logEndOffset))
        }
        let lastFetchedEpoch = LeaderEpoch(wanted.lastFetchedEpoch)
        if lastFetchedEpoch >= 0 {
            guard let end = hosted.end(ofLeaderEpoch: lastFetchedEpoch) else { return refused(.offsetOutOfRange) }
            if end.epoch < lastFetchedEpoch || end.endOffset < wanted.fetchOffset {
                marks.divergingEpoch = .init(epoch: end.epoch.rawValue, endOffset: end.endOffset)
                return FetchedPartition(marks, upTo: feedEnd)
            }
        }
        guard wanted.fetchOffset >= log.logStartOffset, wanted.fetchOffset <= log.logEndOffset else {
            return refused(.offsetOutOfRange)
        }
        if let follower { noteProgress(of: follower, wanted.fetchOffset) }
        let bound = bound(marks)
        guard wanted.fetchOffset < bound else {
            hosted.tail.visited()
            return FetchedPartition(marks, upTo: feedEnd)
        }
        if let follower, ReplicationThrottle(hosted: hosted).mustWait(follower) {
            return FetchedPartition(marks, upTo: feedEnd, wasLeftOut: true)
        }
        if let read = hosted.tail.read(
            from: wanted.fetchOffset, maximumBytes: byteLimit, upTo: bound, atLeastOneBatch: atLeastOneBatch),
            read.byteCount < HostedPartition.fileThreshold
        {
            return fetched(.memory(read), marks)
        }
        hosted.resources.descriptors.touch(log)
        switch log.read(
            from: wanted.fetchOffset, maximumBytes: byteLimit, upTo: bound, atLeastOneBatch: atLeastOneBatch)
        {
        case .ready(let outcome):
            if isCached(outcome) { return fetched(outcome, marks) }
            pending = PendingRead(.ready(outcome))
        case .needsDisk(let job): pending = PendingRead(.needsDisk(job))
        case .failed(let error): pending = PendingRead(.failed(error))
        }
        return nil
    }

    private func adoptEpoch() {
        guard let inSync = hosted.replica.leadership?.inSyncReplicas else { return }
        let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
        _ = hosted.apply(ReplicaAssignment(role: .leader, leaderEpoch: epoch, replicas: inSync, inSyncReplicas: inSync))
    }

    /// A follower's fetch offset shows which records it has.
    private func noteProgress(of follower: NodeID, _ offset: Int64) {
        let resources = hosted.resources
        hosted.replica.followerFetched(
            follower, options.replicaEpoch, from: offset, logStartOffset: wanted.logStartOffset, now: resources.nowMs,
            into: &resources.outcomes.acknowledgements)
        if hosted.replica.hasInSyncCandidate { resources.outcomes.changing.append(hosted) }
    }

    /// Reads what `read` had to leave to the blocking pool.
    public func readFromDisk(then: @escaping (FetchedPartition) -> Void) {
        guard let pending else { preconditionFailure("read leaves nothing to the disk where it has a response") }
        if case .ready(let outcome) = pending.result { return load(outcome, then: then) }
        hosted.consult(pending.result) { result in
            switch result {
            case .success(let outcome) where isCached(outcome): then(fetched(outcome, marks))
            case .success(let outcome): load(outcome, then: then)
            case .failure(let error): then(failed(error))
            }
        }
    }

    /// Whether the response can be written without a wait for the disk.
    private func isCached(_ outcome: LogReadOutcome) -> Bool {
        guard case .bytes(let read) = outcome, !log.isRecent(read) else { return true }
        return (try? read.isCached()) ?? false
    }

    /// Reads uncached records on the blocking pool, so that writing the response does not wait for the disk.
    private func load(_ outcome: LogReadOutcome, then: @escaping (FetchedPartition) -> Void) {
        guard case .bytes(let read) = outcome else { return then(fetched(outcome, marks)) }
        // The segment may be deleted meanwhile, and with it the list of its aborted transactions.
        let committed = options.readsCommitted ? fetched(outcome, marks) : nil
        hosted.resources.runOnPool({ FileError.caught(read.load) }) { error in
            then(error.map(failed) ?? committed ?? fetched(outcome, marks))
        }
    }

    // MARK: Feeds and offsets

    /// The feed that this fetch subscribes to.
    public static func feed(of replica: Partition, _ options: FetchOptions) -> PartitionFeed {
        options.replicaID < 0 ? replica.consumers : replica.followers
    }

    /// A fetch that waits compares this with its feed to learn whether it has missed something. It would read again without end if it
    /// were given any other offset.
    private var feedEnd: Int64 { PartitionReader.feed(of: hosted.replica, options).end }

    /// The partition's high watermark, last stable offset and log start.
    private var marks: FetchResponsePartition {
        FetchResponsePartition(
            index: wanted.index, highWatermark: hosted.replica.highWatermark,
            lastStableOffset: hosted.replica.lastStableOffset, logStartOffset: log.logStartOffset,
            abortedTransactions: options.readsCommitted ? [] : nil)
    }

    /// The offset at which the client has to stop.
    private func bound(_ marks: FetchResponsePartition) -> Int64 {
        if follower != nil { return log.writtenOffset }
        return options.readsCommitted ? marks.lastStableOffset : marks.highWatermark
    }

    private func refused(_ error: ErrorCode) -> FetchedPartition { FetchedPartition(index: wanted.index, error: error) }

    private func failed(_ error: FileError) -> FetchedPartition {
        hosted.resources.log.error(
            "a read failed",
            metadata: ["topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition), "error": "\(error)"])
        return refused(.kafkaStorageError)
    }

    private func fetched(_ outcome: LogReadOutcome, _ marks: consuming FetchResponsePartition) -> FetchedPartition {
        switch outcome {
        case .bytes(let read):
            // The reader has caught up, and comes back for what is written next.
            if read.nextOffset >= bound(marks) { hosted.tail.visited() }
            return fetched(.file(read), marks)
        case .empty: return FetchedPartition(marks, upTo: feedEnd, wasLeftOut: true)
        case .offsetOutOfRange: return refused(.offsetOutOfRange)
        case .corrupt(let offsets):
            return refused(hosted.repair.report(offsets) ? .kafkaStorageError : .corruptMessage)
        }
    }

    private func fetched(_ records: FetchedRecords, _ marks: consuming FetchResponsePartition) -> FetchedPartition {
        let end = feedEnd
        if follower != nil { ReplicationThrottle(hosted: hosted).sent(records.byteCount) }
        guard options.readsCommitted else { return FetchedPartition(marks, records, upTo: end) }
        let readEnd = if case .file(let read) = records { read.nextOffset } else { bound(marks) }
        marks.abortedTransactions = log.abortedTransactions(from: wanted.fetchOffset, to: readEnd)
            .map { .init(producerId: $0.producerID, firstOffset: $0.firstOffset) }
        return FetchedPartition(marks, records, upTo: end)
    }
}

/// A read that needs the disk. A class, so that `PartitionReader` stays small for the many reads that do not.
private final class PendingRead {
    let result: LogQueryResult<LogReadOutcome>

    init(_ result: LogQueryResult<LogReadOutcome>) { self.result = result }
}
