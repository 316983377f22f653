import Authorization
import BrokerCore
import Bytes
import Controller
import Coordination
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions
import Runtime
import TransactionCoordinator

/// AddPartitionsToTxn, versions 0 to 5. Version 2 added the error PRODUCER_FENCED; 3 flexible encoding. From version 4
/// on the leaders of partitions ask, for several transactions at a time, and may only want to verify (KIP-890).
enum AddPartitionsToTxnHandler {
    private typealias Response = AddPartitionsToTxnResponse

    /// How often one request may add to the same transaction. Each time, all its partitions are stored anew.
    private static let maximumAdds = 32

    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        let body = try context.decode(AddPartitionsToTxnRequest.self, maximumElements: context.limits.transactions)
        try context.limits.check(body.v3AndBelowTopics + body.transactions.flatMap(\.topics)) {
            ($0.name, $0.partitions.count)
        }
        guard context.version < 4 else { return handleLeader(body, context, transactions) }
        let producer = ProducerIDAndEpoch(id: body.v3AndBelowProducerId, epoch: body.v3AndBelowProducerEpoch)
        let partitions = PartitionSet(body.v3AndBelowTopics.map { ($0.name, $0.partitions) })
        let command = TransactionCommand(Name(body.v3AndBelowTransactionalId), .add(partitions, producer))
        func response(_ error: (TopicPartition) -> ErrorCode) -> Response {
            var response = Response()
            response.resultsByTopicV3AndBelow = results(body.v3AndBelowTopics, error)
            return response
        }
        if let denial = context.denial(.write, .transactionalID(command.id.text)) {
            return context.respond(response { _ in denial.code })
        }
        let denied = Set(partitions.topics.map(\.name).filter { !context.may(.write, .topic($0.text)) })
        guard !denied.isEmpty else {
            return context.respond(via: transactions, command, from: producer, knowsFencedFrom: 2) {
                response($0.error(of:))
            }
        }
        context.respond(
            response { requested in
                if denied.contains(Name(requested.topic)) { return .topicAuthorizationFailed }
                return context.topics[requested.topic]?.route(requested.partition) == nil
                    ? .unknownTopicOrPartition : .operationNotAttempted
            })
    }

    private static func handleLeader(
        _ body: AddPartitionsToTxnRequest, _ context: RequestContext, _ transactions: TransactionManager
    ) {
        if let denial = context.denial(.clusterAction, .cluster) {
            var response = Response()
            response.errorCode = denial.code
            return context.respond(response)
        }
        let respond: (Response) -> Void = context.respondLater()
        let gathered = ResultCollector<Response.AddPartitionsToTxnResult>(count: body.transactions.count) { results in
            var response = Response()
            response.resultsByTransaction = results
            respond(response)
        }
        var adds: [Name: Int] = [:]
        context.forEachInSlices(body.transactions) { place, row in
            let producer = ProducerIDAndEpoch(id: row.producerId, epoch: row.producerEpoch)
            let partitions = PartitionSet(row.topics.map { ($0.name, $0.partitions) })
            let command = TransactionCommand(
                Name(row.transactionalId), row.verifyOnly ? .verify(partitions, producer) : .add(partitions, producer))
            let put = { (reply: TransactionReply) in
                var result = Response.AddPartitionsToTxnResult()
                (result.transactionalId, result.topicResults) = (
                    row.transactionalId, results(row.topics, reply.error(of:))
                )
                gathered.put(result, at: place)
            }
            if !row.verifyOnly { adds[command.id, default: 0] += 1 }
            if adds[command.id, default: 0] > maximumAdds {
                put(.refused(.concurrentTransactions))
            } else {
                transactions.host.call(command, then: put)
            }
        }
    }

    private static func results(
        _ topics: [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic], _ error: (TopicPartition) -> ErrorCode
    ) -> [Response.AddPartitionsToTxnTopicResult] {
        topics.map { topic in
            var result = Response.AddPartitionsToTxnTopicResult()
            result.name = topic.name
            result.resultsByPartition = topic.partitions.map { index in
                var row = Response.AddPartitionsToTxnPartitionResult()
                row.partitionIndex = index
                row.partitionErrorCode = error(TopicPartition(topic: topic.name, partition: index))
                return row
            }
            return result
        }
    }
}
