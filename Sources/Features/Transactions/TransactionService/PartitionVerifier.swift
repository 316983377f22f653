import BrokerCore
import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import Partitions
import TransactionCoordinator

/// The transaction of which a write says that it is a part.
struct TransactionClaim: Hashable, Sendable {
    let id: Name
    let producer: ProducerIDAndEpoch
    let version: TransactionVersion
}

/// Verifies with coordinators, on any broker, that partitions are part of a transaction; with version 2 the request
/// adds them (KIP-890). The partitions of one transaction and tick share a request.
final class PartitionVerifier {
    private typealias Waiter = (partition: TopicPartition, then: (ErrorCode) -> Void)

    let links: BatchingLinks<AddPartitionsToTxnRequest>
    private let host: TransactionHost
    private let topics: TopicTable
    private let writer: PartitionWriter
    private var unsent: [TransactionClaim: [Waiter]] = [:]

    init(_ view: ClusterView, _ host: TransactionHost, _ topics: TopicTable, _ writer: PartitionWriter) {
        (self.host, self.topics, self.writer) = (host, topics, writer)
        links = BatchingLinks(view, writer, purpose: "transactions")
    }

    /// `then` runs once, after this call has returned, with the coordinator's error.
    func verify(_ partition: TopicPartition, _ claim: TransactionClaim, then: @escaping (ErrorCode) -> Void) {
        if claim.version == .one, !host.rules.verifiesPartitions { return writer.beforeWrites { then(.none) } }
        if unsent[claim] == nil { writer.beforeWrites { [self] in requestVerification(claim) } }
        unsent[claim, default: []].append((partition, then))
    }

    /// The epoch of the coordinator that would receive a request now.
    func coordinatorEpoch(of claim: TransactionClaim) -> LeaderEpoch? {
        CoordinatorTopic.transactions.locate(claim.id.text, in: topics)?.route.leaderEpoch
    }

    private func requestVerification(_ claim: TransactionClaim) {
        let waiters = unsent.removeValue(forKey: claim) ?? []
        let partitions = PartitionSet(waiters.map(\.partition))
        let command = TransactionCommand(
            claim.id, claim.version == .two ? .add(partitions, claim.producer) : .verify(partitions, claim.producer))
        guard let leader = CoordinatorTopic.transactions.locate(claim.id.text, in: topics)?.route.leader,
            leader != topics.nodeID, command.refusal(by: host.rules) == nil
        else {
            return host.call(command) { reply in
                for waiter in waiters { waiter.then(reply.error(of: waiter.partition)) }
            }
        }
        links.send(.init(claim, partitions), weight: waiters.count, to: leader) { result in
            let errors = result?.errors ?? [:]
            for waiter in waiters { waiter.then(errors[waiter.partition] ?? .coordinatorNotAvailable) }
        }
    }
}

extension AddPartitionsToTxnRequest: BatchedRequest {
    package init(_ rows: [AddPartitionsToTxnTransaction]) {
        self.init()
        transactions = rows
    }

    package static func rowResponses(in response: Response) -> [Response.AddPartitionsToTxnResult] {
        response.resultsByTransaction
    }
}

extension AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction {
    fileprivate init(_ claim: TransactionClaim, _ partitions: PartitionSet) {
        self.init()
        (transactionalId, producerId, producerEpoch) = (claim.id.text, claim.producer.id, claim.producer.epoch)
        verifyOnly = claim.version == .one
        topics = partitions.topics.map { topic in
            var row = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
            (row.name, row.partitions) = (topic.name.text, topic.partitions)
            return row
        }
    }
}

extension AddPartitionsToTxnResponse.AddPartitionsToTxnResult {
    fileprivate var errors: [TopicPartition: ErrorCode] {
        var errors: [TopicPartition: ErrorCode] = [:]
        for topic in topicResults {
            for row in topic.resultsByPartition {
                errors[TopicPartition(topic: topic.name, partition: row.partitionIndex)] = row.partitionErrorCode
            }
        }
        return errors
    }
}
