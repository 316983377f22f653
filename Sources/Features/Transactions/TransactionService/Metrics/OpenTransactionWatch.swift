import BrokerCore
import Bytes
import LogStorage
import Partitions
import Replication
import Runtime

/// The transaction that holds back the last stable offset of a partition.
struct HeldPartition: Sendable {
    let id: TopicPartition
    let producerID: Int64
    let milliseconds: Int64
}

/// Measures for how long the partitions of a shard have had their oldest open transaction. The timestamps in a log are
/// unreliable for that: producers choose them.
final class OpenTransactionWatch {
    private let loop: EventLoop
    private let topics: TopicTable
    private var seen: [PartitionKey: (firstOffset: Int64, since: Int64)] = [:]

    init(_ loop: EventLoop, _ topics: TopicTable) {
        (self.loop, self.topics) = (loop, topics)
        loop.repeat(every: .seconds(10)) { [unowned self] in _ = look() }
    }

    /// Returns the partitions that this broker leads. Followers are measured too, for the day when they lead.
    func look() -> [HeldPartition] {
        let before = exchange(&seen, with: [:])
        var held: [HeldPartition] = []
        for hosted in topics.hosted {
            guard let producer = hosted.log.oldestOpenTransaction, let start = producer.transactionStart else {
                continue
            }
            let key = hosted.key
            let since = before[key].flatMap { $0.firstOffset == start ? $0.since : nil } ?? loop.nowMs
            seen[key] = (start, since)
            if hosted.replica.isLeader {
                held.append(HeldPartition(id: hosted.id, producerID: producer.id, milliseconds: loop.nowMs - since))
            }
        }
        return held
    }
}
