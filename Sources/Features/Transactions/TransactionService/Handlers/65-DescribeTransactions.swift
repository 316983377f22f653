import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletTransactionCoordinator

/// DescribeTransactions, version 0 (KIP-664). With a tagged field that Kafka does not have, a client can ask which
/// client has initialized each id.
enum DescribeTransactionsHandler {
    private typealias Row = DescribeTransactionsResponse.TransactionState

    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(DescribeTransactionsRequest.self, maximumElements: RequestLimits.transactionalIDs)
        let ids = body.transactionalIds.withFewRepeats
        let respond: (DescribeTransactionsResponse) -> Void = context.respondLater()
        let collector = ResultCollector<Row>(count: ids.count) { rows in
            respond(DescribeTransactionsResponse(transactionStates: rows))
        }
        let isVisible = context.access.visibility(of: .topic)
        context.forEachInSlices(ids) { index, id in
            if let denial = context.denial(of: .describe, on: .transactionalID(id)) {
                collector.put(Row(errorCode: denial.code, transactionalId: id), at: index)
                return
            }
            transactions.host.call(TransactionCommand(Name(id), .describe)) { reply in
                var row = row(for: id, reply: reply, includesClient: body.includeClients)
                row.topics.removeAll { !isVisible($0.topic) }
                collector.put(row, at: index)
            }
        }
    }

    private static func row(for id: String, reply: TransactionReply, includesClient: Bool) -> Row {
        guard case .described(let transaction) = reply else { return Row(errorCode: reply.error, transactionalId: id) }
        let topics = transaction.partitions.topics.map { topic in
            DescribeTransactionsResponse.TopicData(topic: topic.name.text, partitions: topic.partitions)
        }
        var row = Row(
            transactionalId: id, transactionState: transaction.state.name, transactionTimeoutMs: transaction.timeoutMs,
            transactionStartTimeMs: transaction.startTime, producerId: transaction.producer.id,
            producerEpoch: transaction.producer.epoch, topics: topics)
        if includesClient {
            row.clientId = transaction.client.id
            row.clientHost = transaction.client.host
        }
        return row
    }
}
