import BrokerCore
import Bytes
import KafkaMessages
import KafkaProtocol
import LogStorage
import MartletLogging
import Metadata
import Mirroring
import Partitions
import Replication
import Runtime

/// A partition that this broker leads, and that does not take this cluster's records yet.
final class MirroredPartition {
    let hosted: HostedPartition
    /// From the newest metadata.
    var topic: MirroredTopic
    var notes: MirroredPartitionState
    var mirroring = PartitionMirror()
    var progress = MirrorProgress()
    /// The leader epoch at the source in which `mirroring` has checked the source's log.
    var sourceEpoch: Int32 = -1
    /// Records before this offset are deleted as soon as they are committed.
    var wantedStart: Int64 = 0
    /// About how many bytes of the log were not read back yet.
    var unverifiedBytes: Int64
    /// Whether a request to the source, or a read of the log, is pending for `mirroring`.
    var hasRequestInFlight = false
    /// Whether notes are being stored, or the log is being begun anew.
    var isChanging = false
    var isVerifying = false
    /// Set when this broker does not lead the partition any more.
    var hasEnded = false
    private(set) var problem: String?
    private(set) var failures = 0
    private(set) var retryAt = MonotonicTime(nanoseconds: 0)

    init(_ hosted: HostedPartition, _ topic: MirroredTopic, _ notes: MirroredPartitionState) {
        (self.hosted, self.topic, self.notes) = (hosted, topic, notes)
        unverifiedBytes = min(hosted.log.size, MirrorVerifier.window)
    }

    var source: TopicPartition { TopicPartition(topic: topic.sourceName, partition: hosted.id.partition) }

    /// Whether records are still to be fetched.
    var isMirroring: Bool { !hasEnded && !topic.isPromoted && notes.halt == nil }

    /// - Parameters:
    ///   - now: milliseconds since 1970.
    ///   - hasSourceRetention: whether the mirrored topic's `delete.retention.ms` is the source's.
    func position(now: Int64, hasSourceRetention: Bool) -> PartitionMirror.Position {
        let log = hosted.log
        let open = log.openTransactions.map {
            PartitionMirror.OpenTransaction(
                producerID: $0.id, firstOffset: $0.transactionStart ?? -1, lastTimestamp: $0.lastTimestamp,
                deleteRetentionMs: hasSourceRetention ? log.configuration.deleteRetentionMs : 0, now: now)
        }
        return .init(start: log.logStartOffset, end: log.logEndOffset, open: open)
    }

    var openTransactions: [MirrorEnd.Transaction] {
        hosted.log.openTransactions.map {
            MirrorEnd.Transaction(producerID: $0.id, producerEpoch: $0.epoch, firstOffset: $0.transactionStart ?? -1)
        }
    }

    /// The source is checked anew, after a wait that doubles up to a second.
    func fail(_ reason: String, at now: MonotonicTime) {
        mirroring.distrust()
        retryAt = now + .milliseconds(min(20 << Int64(min(failures, 6)), 1_000))
        (problem, failures) = (reason, failures + 1)
    }

    func succeed() { (problem, failures) = (nil, 0) }

    func logFields(_ rest: LogMetadata) -> LogMetadata {
        let own: LogMetadata = [
            "mirror": "\(topic.mirror)", "topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition),
        ]
        return LogMetadata(own.elements + rest.elements)
    }

    /// The part of the status that only the leader knows; `MirrorStatus.init(_:in:)` has the rest.
    func status(on loop: EventLoop) -> MirroredPartitionStatus {
        var status = MirroredPartitionStatus()
        (status.index, status.problem) = (hosted.id.partition, problem)
        status.mirroringState = problem == nil ? .copying : .waiting
        (status.startOffset, status.committedOffset) = (hosted.log.logStartOffset, hosted.replica.highWatermark)
        status.transactions = openTransactions.prefix(100).map { .init($0) }
        progress.describe(into: &status, now: loop.nowMs, wallClockMs: loop.wallClockMs)
        return status
    }
}
