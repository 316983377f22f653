import MartletBrokerCore
import MartletBytes
import MartletLogStorage
import MartletPartitions
import MartletReplication

/// Appends a decision's batch to `_schemas-0`, on the shard that has the log, but only right behind the records that the
/// decision was made over, and in the same leader epoch. This alone keeps an id from being given out twice.
final class ConditionalAppend {
    enum Outcome: Sendable {
        case committed
        /// Nothing was appended; the text says why.
        case refused(String)
        /// The batch may or may not be committed.
        case inDoubt(String)
    }

    private let batch: Buffer
    private let offset: Int64
    private let term: SchemasTerm
    private let topics: TopicTable
    private let writer: PartitionWriter
    private let completion: (Outcome) -> Void

    /// The append happens at the end of this tick.
    @discardableResult
    init(
        _ batch: Buffer, at offset: Int64, in term: SchemasTerm, _ topics: TopicTable, _ writer: PartitionWriter,
        completion: @escaping (Outcome) -> Void
    ) {
        self.batch = batch
        self.offset = offset
        self.term = term
        self.topics = topics
        self.writer = writer
        self.completion = completion
        writer.beforeWrites(append)
    }

    private func append() {
        guard let hosted = try? topics.served(term.topicID, 0).get(), hosted.replica.leaderEpoch == term.epoch else {
            return completion(.refused("its leader is changing"))
        }
        guard hosted.replica.hasEnoughInSyncReplicas else {
            return completion(.refused("it has fewer in-sync replicas than min.insync.replicas"))
        }
        guard hosted.log.logEndOffset == offset else { return completion(.refused("other records keep coming first")) }
        let isTaken = writer.append(batch, to: hosted) { [completion] outcome in
            switch outcome {
            case .committed: completion(.committed)
            case .failed(let failure): completion(.inDoubt("writing ends with \(failure.errorCode)"))
            }
        }
        if !isTaken { completion(.refused("its disk takes no writes")) }
    }
}
