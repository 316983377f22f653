import Bytes
import LogStorage
import Partitions
import Replication

/// Appends a decision's batch to `_schemas-0`, on the shard that has the log, but only right behind the records that the
/// decision was made over, and in the same leader epoch. This alone keeps an id from being given out twice.
final class ConditionalAppend: DecidingCoordinator {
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
    private let writer: DecisionWriter
    private let then: (Outcome) -> Void
    private lazy var token = writer.add(self)

    /// The append happens at the end of this tick.
    @discardableResult
    init(
        _ batch: Buffer, at offset: Int64, in term: SchemasTerm, _ topics: TopicTable, _ writer: DecisionWriter,
        then: @escaping (Outcome) -> Void
    ) {
        (self.batch, self.offset, self.term) = (batch, offset, term)
        (self.topics, self.writer, self.then) = (topics, writer, then)
        writer.hasDecided(self)
    }

    func appendDecisions() {
        guard let hosted = try? topics.served(term.topicID, 0).get(), hosted.replica.leaderEpoch == term.epoch else {
            return finish(.refused("its leader is changing"))
        }
        guard hosted.replica.hasEnoughInSyncReplicas else {
            return finish(.refused("it has fewer in-sync replicas than min.insync.replicas"))
        }
        guard hosted.log.logEndOffset == offset else { return finish(.refused("other records keep coming first")) }
        if !hosted.appender.append(ownBatch: batch, token) { finish(.refused("its disk takes no writes")) }
    }

    func acknowledged(_ outcome: Acknowledgement.Outcome) {
        switch outcome {
        case .committed: finish(.committed)
        case .failed(let failure): finish(.inDoubt("writing ends with \(failure.errorCode)"))
        }
    }

    private func finish(_ outcome: Outcome) {
        writer.remove(token)
        then(outcome)
    }
}
