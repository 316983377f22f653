import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletTransactionCoordinator

/// AddPartitionsToTxn, versions 0 to 5. Version 2 added the error PRODUCER_FENCED; 3 flexible encoding. From version 4
/// on it comes from the leaders of partitions, has several transactions, and may only verify them (KIP-890).
enum AddPartitionsToTxnHandler {
    private typealias Response = AddPartitionsToTxnResponse

    /// How often one request may add to the same transaction. Each time, all its partitions are stored anew.
    private static let maximumAdds = 32

    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(AddPartitionsToTxnRequest.self, maximumElements: context.limits.transactions)
        let topics = body.v3AndBelowTopics + body.transactions.flatMap(\.topics)
        try context.limits.check(topics) { ($0.name, $0.partitions.count) }
        if context.version < 4 {
            handleProducer(body, context: context, transactions: transactions)
        } else {
            handleLeader(body, context: context, transactions: transactions)
        }
    }

    private static func handleProducer(
        _ body: AddPartitionsToTxnRequest, context: RequestContext, transactions: TransactionCoordinatorService
    ) {
        let producer = ProducerIDAndEpoch(id: body.v3AndBelowProducerId, epoch: body.v3AndBelowProducerEpoch)
        let partitions = PartitionSet(body.v3AndBelowTopics.map { ($0.name, $0.partitions) })
        let command = TransactionCommand(Name(body.v3AndBelowTransactionalId), .add(partitions, producer))
        func response(error: (TopicPartition) -> ErrorCode) -> Response {
            Response(resultsByTopicV3AndBelow: results(for: body.v3AndBelowTopics, error: error))
        }
        if let denial = context.denial(of: .write, on: .transactionalID(command.id.text)) {
            context.session.report(RefusedWrite(topic: nil, error: denial.code))
            context.respond(response { _ in denial.code })
            return
        }
        let denied = Set(partitions.topics.map(\.name).filter { !context.may(.write, on: .topic($0.text)) })
        guard denied.isEmpty else {
            for topic in denied {
                context.session.report(RefusedWrite(topic: topic.text, error: .topicAuthorizationFailed))
            }
            // Either all partitions are added, or none.
            let refusal = response { requested in
                if denied.contains(Name(requested.topic)) { return .topicAuthorizationFailed }
                let exists = context.topics[requested.topic]?.route(requested.partition) != nil
                return exists ? .operationNotAttempted : .unknownTopicOrPartition
            }
            context.respond(refusal)
            return
        }
        context.respond(via: transactions, command: command, from: producer, knowsFencedFrom: 2) { reply in
            response(error: reply.error(of:))
        }
    }

    private static func handleLeader(
        _ body: AddPartitionsToTxnRequest, context: RequestContext, transactions: TransactionCoordinatorService
    ) {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            context.respond(Response(errorCode: denial.code))
            return
        }
        let respond: (Response) -> Void = context.respondLater()
        let collector = ResultCollector<Response.AddPartitionsToTxnResult>(count: body.transactions.count) { results in
            respond(Response(resultsByTransaction: results))
        }
        var addCounts: [Name: Int] = [:]
        context.forEachInSlices(body.transactions) { index, row in
            let producer = ProducerIDAndEpoch(id: row.producerId, epoch: row.producerEpoch)
            let partitions = PartitionSet(row.topics.map { ($0.name, $0.partitions) })
            let action: TransactionCommand.Action =
                row.verifyOnly ? .verify(partitions, producer) : .add(partitions, producer)
            let command = TransactionCommand(Name(row.transactionalId), action)
            let collect = { (reply: TransactionReply) in
                let topics = results(for: row.topics, error: reply.error(of:))
                collector.put(.init(transactionalId: row.transactionalId, topicResults: topics), at: index)
            }
            if !row.verifyOnly { addCounts[command.id, default: 0] += 1 }
            if addCounts[command.id, default: 0] > maximumAdds {
                collect(.refused(.concurrentTransactions))
            } else {
                transactions.host.call(command, completion: collect)
            }
        }
    }

    private static func results(
        for topics: [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic], error: (TopicPartition) -> ErrorCode
    ) -> [Response.AddPartitionsToTxnTopicResult] {
        topics.map { topic in
            let rows = topic.partitions.map { index in
                let code = error(TopicPartition(topic: topic.name, partition: index))
                return Response.AddPartitionsToTxnPartitionResult(partitionIndex: index, partitionErrorCode: code)
            }
            return Response.AddPartitionsToTxnTopicResult(name: topic.name, resultsByPartition: rows)
        }
    }
}
