import Authorization
import BrokerCore
import Bytes
import Controller
import Coordination
import KafkaMessages
import KafkaProtocol
import Metadata
import Runtime
import TransactionCoordinator

/// DescribeTransactions, version 0 (KIP-664). With a tagged field that Kafka does not have, a client can ask which
/// client has initialized each id.
enum DescribeTransactionsHandler {
    private typealias Row = DescribeTransactionsResponse.TransactionState

    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        let body = try context.decode(DescribeTransactionsRequest.self, maximumElements: RequestLimits.transactionalIDs)
        let ids = body.transactionalIds.withFewRepeats
        let respond: (DescribeTransactionsResponse) -> Void = context.respondLater()
        let gathered = ResultCollector<Row>(count: ids.count) { rows in
            var response = DescribeTransactionsResponse()
            response.transactionStates = rows
            respond(response)
        }
        let isVisible = context.access.visibility(of: .topic)
        context.forEachInSlices(ids) { place, id in
            if let denial = context.denial(.describe, .transactionalID(id)) {
                return gathered.put(row(id, .refused(denial.code), withClient: false), at: place)
            }
            transactions.host.call(TransactionCommand(Name(id), .describe)) { reply in
                var row = row(id, reply, withClient: body.includeClients)
                row.topics.removeAll { !isVisible($0.topic) }
                gathered.put(row, at: place)
            }
        }
    }

    private static func row(_ id: String, _ reply: TransactionReply, withClient: Bool) -> Row {
        var row = Row()
        (row.transactionalId, row.errorCode) = (id, reply.error)
        guard case .described(let transaction) = reply else { return row }
        row.transactionState = transaction.state.name
        (row.transactionTimeoutMs, row.transactionStartTimeMs) = (transaction.timeoutMs, transaction.startTime)
        (row.producerId, row.producerEpoch) = (transaction.producer.id, transaction.producer.epoch)
        row.topics = transaction.partitions.topics.map { topic in
            var data = DescribeTransactionsResponse.TopicData()
            (data.topic, data.partitions) = (topic.name.text, topic.partitions)
            return data
        }
        if withClient { (row.clientId, row.clientHost) = (transaction.client.id, transaction.client.host) }
        return row
    }
}
