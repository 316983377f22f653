import BugInjection
import Files
import LogStorage
import MartletCollections
import Mirroring
import Partitions
import Replication
import Runtime

/// Reads what the mirrors of one shard have committed back from the disk, and compares the checksums.
final class MirrorVerifier {
    /// Nothing is fetched for a partition that has more bytes to read back.
    static var backlog: Int64 { Threshold.mirrorVerification.isSmall ? 8_192 : 2 << 20 }
    /// So a new leader, which does not know how far the last one came, finds all of them among this many bytes at the log's end.
    static var window: Int64 { 2 * backlog }
    /// A direct read keeps writers of the file waiting, so it is short.
    static var readBytes: Int { Threshold.mirrorVerification.isSmall ? 4_096 : 1 << 20 }
    private static let readsAtOnce = 2

    private let loop: EventLoop
    private let pool: BlockingPool
    private let checkpoints: MirrorCheckpoints
    private var queue: Deque<MirroredPartition> = []
    private var running = 0
    /// Called when a partition's verified offset advances.
    var advanced: (MirroredPartition) -> Void = { _ in }

    init(_ loop: EventLoop, _ pool: BlockingPool, _ checkpoints: MirrorCheckpoints) {
        (self.loop, self.pool, self.checkpoints) = (loop, pool, checkpoints)
    }

    func verify(_ partition: MirroredPartition) {
        let (verified, hosted) = (partition.progress.verified ?? -1, partition.hosted)
        if verified >= hosted.log.logEndOffset { partition.unverifiedBytes = 0 }
        guard !partition.isVerifying, partition.isMirroring, verified < hosted.replica.highWatermark else { return }
        partition.isVerifying = true
        queue.append(partition)
        loop.perform { [self] in goOn() }
    }

    private func goOn() {
        while running < MirrorVerifier.readsAtOnce, let partition = queue.popFirst() {
            running += 1
            read(partition) { [self] hasAdvanced in
                running -= 1
                partition.isVerifying = false
                if hasAdvanced { advanced(partition) }
                loop.perform { [self] in goOn() }
            }
        }
    }

    private func read(_ partition: MirroredPartition, then: @escaping (_ hasAdvanced: Bool) -> Void) {
        let (hosted, log) = (partition.hosted, partition.hosted.log)
        guard partition.isMirroring else { return then(false) }
        guard let verified = partition.progress.verified else {
            return hosted.consult(log.offset(bytesBeforeEnd: MirrorVerifier.window)) { found in
                guard case .success(let offset) = found else { return then(false) }
                partition.progress.verified(upTo: min(offset, hosted.replica.highWatermark))
                then(true)
            }
        }
        let (start, end) = (max(verified, log.logStartOffset), hosted.replica.highWatermark)
        hosted.consult(log.read(from: start, maximumBytes: MirrorVerifier.readBytes, upTo: end)) { [self] found in
            switch found {
            case .success(.bytes(let read)): compare(read, of: partition, then: then)
            case .success(.empty):
                partition.progress.verified(upTo: max(start, end))
                then(true)
            // Damage that a read has met is repaired from another replica, if there is one.
            case .success(.corrupt(let offsets)):
                checkpoints.failed(partition, "offset \(offsets.lowerBound) is damaged on this broker's disk")
                then(false)
            case .success(.offsetOutOfRange): then(false)
            case .failure(let error):
                checkpoints.failed(partition, "\(error)")
                then(false)
            }
        }
    }

    private func compare(_ read: LogRead, of partition: MirroredPartition, then: @escaping (Bool) -> Void) {
        loop.run(patientlyOn: pool) {
            Result { try read.readBack() }
        } then: { [self] result in
            // The log of a broker that does not lead any more may have been cut meanwhile.
            guard partition.isMirroring else { return then(false) }
            switch result {
            case .success(nil):
                partition.progress.verified(upTo: read.nextOffset)
                partition.unverifiedBytes = max(partition.unverifiedBytes - Int64(read.count), 0)
                return then(true)
            case .success(let position?):
                checkpoints.halt(
                    partition, "the disk has other bytes than were written, at \(position) of \(read.segment.file.path)"
                )
            case .failure(let error): checkpoints.failed(partition, "\(error)")
            }
            then(false)
        }
    }
}
