import MartletBrokerCore
import MartletBytes
import MartletLogStorage
import MartletPartitions
import MartletReplication
import MartletRuntime

/// The transaction that holds back the last stable offset of a partition.
struct HeldPartition: Sendable {
    let id: TopicPartition
    let producerID: Int64
    let milliseconds: Int64
}

/// Measures for how long the partitions of a shard have had their oldest open transaction. The timestamps in a log are
/// unreliable for that: producers choose them.
final class OpenTransactionWatch {
    /// A transaction, identified by its first offset, and when it was first seen to be its partition's oldest.
    private struct Sighting {
        let firstOffset: Int64
        let since: MonotonicTime
    }

    private let loop: EventLoop
    private let topics: TopicTable
    private var seen: [TopicIDPartition: Sighting] = [:]

    init(loop: EventLoop, topics: TopicTable) {
        self.loop = loop
        self.topics = topics
        loop.repeat(every: .seconds(10)) { [unowned self] in _ = measure() }
    }

    /// Updates the measurements, and returns those of the partitions that this broker leads. Followers are measured
    /// too, so that the age is known when they become leaders.
    func measure() -> [HeldPartition] {
        let before = exchange(&seen, with: [:])
        var held: [HeldPartition] = []
        topics.forEachHosted { hosted in
            guard let producer = hosted.log.oldestOpenTransaction, let start = producer.transactionStart else { return }
            let key = hosted.key
            var since = loop.now
            if let earlier = before[key], earlier.firstOffset == start { since = earlier.since }
            seen[key] = Sighting(firstOffset: start, since: since)
            if hosted.replica.isLeader {
                held.append(
                    HeldPartition(id: hosted.id, producerID: producer.id, milliseconds: (loop.now - since).milliseconds)
                )
            }
        }
        return held
    }
}
