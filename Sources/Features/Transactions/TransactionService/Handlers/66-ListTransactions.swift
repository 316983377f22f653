import BrokerCore
import Bytes
import KafkaMessages
import KafkaProtocol
import Metadata
import RegularExpressions
import Runtime
import TransactionCoordinator

/// ListTransactions, versions 0 to 2 (KIP-664). Version 1 added a filter for the duration; 2 one for the id, by a regular
/// expression in RE2's syntax.
enum ListTransactionsHandler {
    /// The most steps that a pattern may need for all ids: seconds in the worst case, and milliseconds for a usual one.
    private static let maximumSteps = 1 << 29

    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        let body = try context.decode(ListTransactionsRequest.self, maximumElements: RequestLimits.producerIDs)
        guard body.stateFilters.count <= RequestLimits.filters else { throw DecodeError.tooManyElements }
        let (filter, pattern) = (TransactionFilter(body), body.transactionalIdPattern ?? "")
        let (loop, pool) = (context.shard.loop, context.view.context.searches)
        let isVisible = context.access.visibility(of: .transactionalID)
        let respond: (ListTransactionsResponse) -> Void = context.respondLater()
        transactions.host.list(filter) { rows in
            guard let rows else { return respond(refusal(.coordinatorLoadInProgress)) }
            // Matching and sorting a hundred thousand ids takes too long for a shard.
            loop.run(
                patientlyOn: pool, job: { response(rows.filter { isVisible($0.transactionalId) }, filter, pattern) },
                then: respond)
        }
    }

    private static func response(
        _ rows: [ListTransactionsResponse.TransactionState], _ filter: TransactionFilter, _ pattern: String
    ) -> ListTransactionsResponse {
        let bytes = pattern.isEmpty ? 0 : rows.reduce(0) { $0 + $1.transactionalId.utf8.count }
        guard let expression = try? RegularExpression(pattern, memoryLimit: 1 << 20),
            expression.programSize * bytes <= maximumSteps
        else {
            return refusal(.invalidRegularExpression)
        }
        var response = ListTransactionsResponse()
        response.unknownStateFilters = filter.unknownStates
        response.transactionStates = rows.filter { pattern.isEmpty || expression.matches($0.transactionalId) }
            .sorted { Name($0.transactionalId) < Name($1.transactionalId) }
        return response
    }

    private static func refusal(_ error: ErrorCode) -> ListTransactionsResponse {
        var response = ListTransactionsResponse()
        response.errorCode = error
        return response
    }
}
