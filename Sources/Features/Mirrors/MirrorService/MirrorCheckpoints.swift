import BrokerCore
import Bytes
import Controller
import LogStorage
import MartletLogging
import Metadata
import Mirroring
import Partitions
import Replication
import Runtime

/// Logs the state changes of one shard's mirrored partitions and stores them in the metadata, in one decision per tick.
final class MirrorCheckpoints {
    /// How many gaps of a partition are remembered. The log has them all.
    private static let gapCount = 16

    private let loop: EventLoop
    private let controllerChannel: ControllerChannel
    private var log = LimitedLogger(Logger(label: "mirror"), limit: 20)
    private var pending: [(partition: MirroredPartition, finding: MirroredPartitionUpdate)] = []

    init(_ loop: EventLoop, _ controllerChannel: ControllerChannel) {
        (self.loop, self.controllerChannel) = (loop, controllerChannel)
    }

    /// Something that may pass is in the way. That is logged once it has outlasted an election.
    func failed(_ partition: MirroredPartition, _ reason: String) {
        partition.fail(reason, at: loop.now)
        guard partition.failures == 6 else { return }
        log.warning(
            "cannot mirror a partition, trying again", at: loop.nowMs,
            metadata: partition.logFields(["reason": "\(reason)"]))
    }

    func halt(_ partition: MirroredPartition, _ reason: String) {
        guard partition.notes.halt == nil else { return }
        partition.fail(reason, at: loop.now)
        let advice = "martlet mirror status \(partition.topic.mirror) says how to go on"
        log.error(
            "the mirroring of a partition halts", at: loop.nowMs,
            metadata: partition.logFields(["reason": "\(reason)", "advice": "\(advice)"]))
        change(partition) { $0.halt = reason }
    }

    func note(gap: Range<Int64>, of partition: MirroredPartition) {
        log.warning(
            "the source has deleted records before they were mirrored", at: loop.nowMs,
            metadata: partition.logFields(["first": .init(gap.lowerBound), "end": .init(gap.upperBound)]))
        change(partition) {
            $0.gaps = ($0.gaps.filter { $0.lowerBound < gap.lowerBound } + [gap]).suffix(MirrorCheckpoints.gapCount)
        }
    }

    func noteEnd(of partition: MirroredPartition) {
        let end = MirrorEnd(
            offset: partition.hosted.log.logEndOffset, sourceEndOffset: partition.progress.sourceEnd ?? -1,
            openTransactions: partition.openTransactions)
        log.info(
            "the mirroring of a partition ends", at: loop.nowMs,
            metadata: partition.logFields(["offset": .init(end.offset), "aborted": .init(end.openTransactions.count)]))
        change(partition) { $0.end = end }
    }

    /// If the change is not stored, the partition comes to the same finding again.
    private func change(_ partition: MirroredPartition, _ body: (inout MirroredPartitionState) -> Void) {
        guard !partition.isChanging else { return }
        var notes = partition.notes
        body(&notes)
        let hosted = partition.hosted
        partition.isChanging = true
        pending.append(
            (
                partition,
                MirroredPartitionUpdate(
                    notes, topicID: hosted.topicID, partition: hosted.id.partition,
                    leaderEpoch: hosted.replica.leaderEpoch)
            ))
        if pending.count == 1 { loop.perform { [self] in propose() } }
    }

    private func propose() {
        let (partitions, findings) = (pending.map(\.partition), pending.map(\.finding))
        pending = []
        controllerChannel.decide { controller, _ in
            controller.note(findings)
        } then: { _, _ in
            for partition in partitions { partition.isChanging = false }
        }
    }
}
