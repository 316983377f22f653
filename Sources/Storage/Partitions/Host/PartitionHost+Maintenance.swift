import MartletBytes
import MartletConfiguration
import MartletDiskScheduler
import MartletKafkaProtocol
import MartletLogStorage
import MartletQuotas
import MartletReplication
public import MartletRuntime

/// Background maintenance, and shutdown.
extension PartitionHost {
    /// The shortest interval between two reports of the logs' offsets to the managers of their directories.
    private static let checkpointInterval = Interval.milliseconds(200)

    public func startMaintenance() {
        let logs = resources.configuration.atStart.logs
        resources.loop.schedule(after: .milliseconds(logs.initialTaskDelay)) { [unowned self] in
            enforceRetention()
            resources.loop.repeat(every: .milliseconds(logs.retentionCheckInterval)) { [unowned self] in
                enforceRetention()
            }
        }
        resources.loop.repeat(every: .milliseconds(logs.producerIdExpirationCheckInterval)) { [unowned self] in
            let now = resources.loop.expiryTime
            let limit = resources.configuration.current.logs.producerIdExpiration
            for hosted in topics.hosted {
                hosted.log.noteUnknownArrivals(at: resources.loop.wallTime)
                hosted.log.expireProducers(now: now, after: limit)
                hosted.producerAccounting.review()
            }
        }
        var producerSweep = ProducerSweep()
        resources.host.sweepProducers = { [unowned self] in
            producerSweep.step(isBudgetShort: environment.producerBudget.isShort, now: resources.loop.now) {
                Array(topics.hosted)
            }
        }
        resources.loop.repeat(every: PartitionHost.checkpointInterval) { [unowned self] in
            resources.disk.descriptors.trim()
            let moved = resources.outcomes.takeMoved()
            resources.reportCheckpoints(of: moved)
            for hosted in moved {
                roles.watchFollowers(of: hosted)
                hosted.replica.releaseSpareMemory()
                hosted.following.releaseSpareMemory()
                hosted.producerAccounting.update()
                if hosted.log.needsSizeCheck, !hosted.replica.isClosed { hosted.retention.enforce(.size) }
            }
            resources.host.sweepProducers()
        }
        // A broker runs for months: what it has written, or compared before, comes from the disk again some day.
        resources.loop.repeat(every: .seconds(60)) { [unowned self] in
            for hosted in topics.hosted { hosted.log.forgetVerification() }
        }
        roles.start()
        compactor.start()
    }

    /// Lets the metadata count as current until `deadline`, and makes up for the retention checks that have waited.
    public func confirmMetadata(until deadline: MonotonicTime) {
        let wasCurrent = resources.isMetadataCurrent
        resources.metadataDeadline = deadline
        guard !wasCurrent, resources.isMetadataCurrent else { return }
        for hosted in topics.hosted { hosted.retention.runPostponedCheck() }
    }

    private func enforceRetention() { for hosted in topics.hosted { hosted.retention.enforce() } }

    // MARK: Log directories

    /// Restarts the moves that the last run of the broker did not finish.
    public func resumeMoves() { mover.resume() }

    /// Whether new partitions may be put into the log directory (`cordoned.log.dirs`).
    public func isCordoned(_ directory: DirectoryIndex) -> Bool {
        resources.configuration.current.isCordoned(environment.directories[directory.rawValue].path)
    }

    /// The partitions of this shard that are named; all where `wanted` is nil.
    public func storedPartitions(_ wanted: Set<TopicPartition>?) -> [StoredPartition] {
        var all = Array(topics.hosted).map { hosted in
            StoredPartition(
                id: hosted.id, directory: hosted.directory, size: hosted.log.size,
                corruptOffsets: Array(hosted.log.corruptOffsets.prefix(StoredPartition.maximumRanges)),
                isUncleanable: compactor.isUncleanable(hosted))
        }
        all += mover.moves.values.map { move in
            StoredPartition(
                id: move.id, directory: move.target, size: move.copy.bytes,
                lag: max(move.source.log.logEndOffset - move.copiedOffset, 0))
        }
        return wanted.map { wanted in all.filter { wanted.contains($0.id) } } ?? all
    }

    // MARK: The end

    /// Makes all logs durable, once their pending operations have ended. `done` gets whether the next start can skip
    /// recovery.
    public func close(_ done: @escaping (Bool) -> Void) {
        compactor.stop()
        closeWhenIdle(done)
    }

    private func closeWhenIdle(_ done: @escaping (Bool) -> Void) {
        guard roster.isSettled, resources.disk.isIdle, compactor.isIdle else {
            resources.loop.schedule(after: .milliseconds(1)) { [self] in closeWhenIdle(done) }
            return
        }
        opener.stop()
        let hosted = Array(topics.hosted)
        // A log that could not be opened may still need recovery.
        let isWhole =
            hosted.allSatisfy { $0.log.failure == nil } && roster.all.values.allSatisfy { $0.state != .offline }
        resources.disk.close(hosted) { [self] areSynced in
            resources.reportCheckpoints(of: hosted.filter { !$0.replica.isClosed })
            done(areSynced && isWhole)
        }
    }
}

/// A partition as it is stored in a log directory.
public struct StoredPartition: Sendable {
    /// The most ranges of damaged offsets that are reported for one partition.
    static let maximumRanges = 100

    public let id: TopicPartition
    public let directory: DirectoryIndex
    /// Bytes.
    public let size: Int64
    /// Records that a partition on its way to this directory lacks yet; nil for one that is there.
    public var lag: Int64?
    public var corruptOffsets: [Range<Int64>] = []
    /// Whether compaction leaves the partition alone, since it met damage in it.
    public var isUncleanable = false
}
