import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPartitions
import MartletTransactionCoordinator

/// The transaction that a write claims to belong to. Only its coordinator knows whether that is true.
struct TransactionClaim: Hashable, Sendable {
    let id: Name
    let producer: ProducerIDAndEpoch
    let version: TransactionVersion
}

/// Verifies with coordinators, on any broker, that partitions are part of a transaction; with version 2 the request
/// adds them (KIP-890). The partitions of one transaction and tick share a request.
final class PartitionVerifier {
    private struct Waiter {
        let partition: TopicPartition
        let completion: (ErrorCode) -> Void
    }

    let links: BatchingLinks<AddPartitionsToTxnRequest>
    private let host: TransactionHost
    private let topics: TopicTable
    private let writer: PartitionWriter
    private var unsent: [TransactionClaim: [Waiter]] = [:]

    init(view: ClusterView, host: TransactionHost, topics: TopicTable, writer: PartitionWriter) {
        self.host = host
        self.topics = topics
        self.writer = writer
        links = BatchingLinks(view: view, writer: writer, purpose: "transactions")
    }

    /// Has the coordinator confirm that the partition belongs to the transaction.
    ///
    /// - Parameter completion: runs once, after this call has returned, with the coordinator's error.
    func verify(_ partition: TopicPartition, for claim: TransactionClaim, completion: @escaping (ErrorCode) -> Void) {
        // Version 2 cannot do without the request, because nothing else adds the partition.
        if claim.version == .one, !host.rules.verifiesPartitions {
            writer.beforeWrites { completion(.none) }
            return
        }
        if unsent[claim] == nil {
            writer.beforeWrites { [self] in requestVerification(claim) }
        }
        unsent[claim, default: []].append(Waiter(partition: partition, completion: completion))
    }

    /// The epoch of the coordinator that would receive a request now.
    func coordinatorEpoch(of claim: TransactionClaim) -> LeaderEpoch? {
        CoordinatorTopic.transactions.locate(claim.id.text, in: topics)?.route.leaderEpoch
    }

    private func requestVerification(_ claim: TransactionClaim) {
        let waiters = unsent.removeValue(forKey: claim) ?? []
        let partitions = PartitionSet(waiters.map(\.partition))
        let action: TransactionCommand.Action =
            claim.version == .two ? .add(partitions, claim.producer) : .verify(partitions, claim.producer)
        let command = TransactionCommand(claim.id, action)
        let leader = CoordinatorTopic.transactions.locate(claim.id.text, in: topics)?.route.leader
        guard let leader, leader != topics.nodeID, command.refusal(by: host.rules) == nil else {
            // The host also has the errors for a command that is invalid or has no coordinator.
            host.call(command) { reply in
                for waiter in waiters { waiter.completion(reply.error(of: waiter.partition)) }
            }
            return
        }
        let row = AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction(claim, partitions: partitions)
        links.send(row, weight: waiters.count, to: leader) { result in
            let errors = result?.errors ?? [:]
            for waiter in waiters { waiter.completion(errors[waiter.partition] ?? .coordinatorNotAvailable) }
        }
    }
}

extension AddPartitionsToTxnRequest: BatchedRequest {
    package init(_ rows: [AddPartitionsToTxnTransaction]) {
        self.init(transactions: rows)
    }

    package static func rowResponses(in response: Response) -> [Response.AddPartitionsToTxnResult] {
        response.resultsByTransaction
    }
}

extension AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction {
    fileprivate init(_ claim: TransactionClaim, partitions: PartitionSet) {
        let topics = partitions.topics.map { topic in
            AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(name: topic.name.text, partitions: topic.partitions)
        }
        self.init(
            transactionalId: claim.id.text, producerId: claim.producer.id, producerEpoch: claim.producer.epoch,
            verifyOnly: claim.version == .one, topics: topics)
    }
}

extension AddPartitionsToTxnResponse.AddPartitionsToTxnResult {
    fileprivate var errors: [TopicPartition: ErrorCode] {
        var errors: [TopicPartition: ErrorCode] = [:]
        for topic in topicResults {
            for row in topic.resultsByPartition {
                let partition = TopicPartition(topic: topic.name, partition: row.partitionIndex)
                errors[partition] = row.partitionErrorCode
            }
        }
        return errors
    }
}
