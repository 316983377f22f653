import MartletBugInjection
import MartletCollections
import MartletFiles
import MartletLogStorage
import MartletMirroring
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Reads what the mirrors of one shard have committed back from the disk, and compares the checksums.
final class MirrorVerifier {
    /// Nothing is fetched for a partition that has more bytes to read back.
    static var backlog: Int64 { Threshold.mirrorVerification.isSmall ? 8_192 : 2 << 20 }
    /// How many bytes at the log's end a new leader verifies. It does not know how far the last one came, but `backlog`
    /// has kept all unverified bytes within this window.
    static var window: Int64 { 2 * backlog }
    /// The size of one read. It is short, because a direct read keeps the file's writers waiting.
    private static var readBytes: Int { Threshold.mirrorVerification.isSmall ? 4_096 : 1 << 20 }
    private static let maximumRunningReads = 2

    private let loop: EventLoop
    private let pool: BlockingPool
    private let checkpoints: MirrorCheckpoints
    private var queue: Deque<MirroredPartition> = []
    private var runningReads = 0
    /// Called when a partition's verified offset advances.
    var onAdvance: (MirroredPartition) -> Void = { _ in }

    init(loop: EventLoop, pool: BlockingPool, checkpoints: MirrorCheckpoints) {
        self.loop = loop
        self.pool = pool
        self.checkpoints = checkpoints
    }

    /// Calls `verify` if at least half a read is waiting. Less is left to the manager's regular maintenance.
    func verifyIfWorthARead(_ partition: MirroredPartition) {
        if partition.unverifiedBytes >= Self.readBytes / 2 { verify(partition) }
    }

    /// Queues one read of the partition, if it has committed records that are not verified.
    func verify(_ partition: MirroredPartition) {
        let hosted = partition.hosted
        let verified = partition.progress.verified ?? -1
        // The count is an estimate. An error that stayed in it would add up until it stopped the fetcher.
        if verified >= hosted.log.logEndOffset { partition.unverifiedBytes = 0 }
        guard !partition.isVerifying, partition.isMirroring, verified < hosted.replica.highWatermark else { return }
        partition.isVerifying = true
        queue.append(partition)
        loop.perform { [self] in startQueuedReads() }
    }

    private func startQueuedReads() {
        while runningReads < Self.maximumRunningReads, let partition = queue.popFirst() {
            runningReads += 1
            read(partition) { [self] hasAdvanced in
                runningReads -= 1
                partition.isVerifying = false
                if hasAdvanced {
                    verifyIfWorthARead(partition)
                    onAdvance(partition)
                }
                loop.perform { [self] in startQueuedReads() }
            }
        }
    }

    private func read(_ partition: MirroredPartition, completion: @escaping (_ hasAdvanced: Bool) -> Void) {
        guard partition.isMirroring else { return completion(false) }
        guard let verified = partition.progress.verified else {
            findStartOfWindow(of: partition, completion: completion)
            return
        }
        let hosted = partition.hosted
        let start = max(verified, hosted.log.localStartOffset)
        let end = hosted.replica.highWatermark
        hosted.runQuery(hosted.log.read(from: start, maximumBytes: Self.readBytes, upTo: end)) { [self] found in
            switch found {
            case .success(.bytes(let read)): compare(read, of: partition, completion: completion)
            case .success(.empty):
                partition.progress.verified(upTo: max(start, end))
                completion(true)
            // Damage that a read has met is repaired from another replica, if there is one.
            case .success(.corrupt(let offsets)):
                checkpoints.retryLater(
                    partition, reason: "offset \(offsets.lowerBound) is damaged on this broker's disk")
                completion(false)
            case .success(.offsetOutOfRange): completion(false)
            case .failure(let error):
                checkpoints.retryLater(partition, reason: "\(error)")
                completion(false)
            }
        }
    }

    /// Finds the offset at which a new leader begins to verify.
    private func findStartOfWindow(of partition: MirroredPartition, completion: @escaping (Bool) -> Void) {
        let hosted = partition.hosted
        hosted.runQuery(hosted.log.offset(bytesBeforeEnd: Self.window)) { found in
            guard case .success(let offset) = found else { return completion(false) }
            partition.progress.verified(upTo: min(offset, hosted.replica.highWatermark))
            completion(true)
        }
    }

    private func compare(_ read: LogRead, of partition: MirroredPartition, completion: @escaping (Bool) -> Void) {
        loop.run(on: pool) {
            Result { try read.readBack() }
        } completion: { [self] result in
            // A broker that no longer leads may have truncated its log meanwhile, which must not be taken for damage.
            guard partition.isMirroring else { return completion(false) }
            switch result {
            case .success(nil):
                partition.progress.verified(upTo: read.nextOffset)
                partition.unverifiedBytes = max(partition.unverifiedBytes - Int64(read.count), 0)
                completion(true)
            case .success(let damagedPosition?):
                let location = "\(damagedPosition) of \(read.segment.file.path)"
                checkpoints.halt(partition, reason: "the disk has other bytes than were written, at \(location)")
                completion(false)
            case .failure(let error):
                checkpoints.retryLater(partition, reason: "\(error)")
                completion(false)
            }
        }
    }
}
