import MartletBrokerCore
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRegularExpressions
import MartletRuntime
import MartletTransactionCoordinator

/// ListTransactions, versions 0 to 2 (KIP-664). Version 1 added a filter for the duration; 2 one for the id, by a
/// regular expression in RE2's syntax.
enum ListTransactionsHandler {
    /// The most steps that a pattern may need for all ids: seconds in the worst case, milliseconds for a usual one.
    private static let maximumSteps = 1 << 29

    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(ListTransactionsRequest.self, maximumElements: RequestLimits.producerIDs)
        guard body.stateFilters.count <= RequestLimits.filters else { throw DecodeError.tooManyElements }
        let filter = TransactionFilter(body)
        let pattern = body.transactionalIdPattern ?? ""
        let loop = context.shard.loop
        let pool = context.view.context.searches
        let isVisible = context.access.visibility(of: .transactionalID)
        let respond: (ListTransactionsResponse) -> Void = context.respondLater()
        transactions.host.list(filter) { rows in
            guard let rows else {
                respond(ListTransactionsResponse(errorCode: .coordinatorLoadInProgress))
                return
            }
            // Matching and sorting a hundred thousand ids takes too long for a shard.
            loop.run(
                on: pool,
                job: {
                    let visible = rows.filter { isVisible($0.transactionalId) }
                    return response(visible, filter: filter, pattern: pattern)
                },
                completion: respond)
        }
    }

    private static func response(
        _ rows: [ListTransactionsResponse.TransactionState], filter: TransactionFilter, pattern: String
    ) -> ListTransactionsResponse {
        let bytes = pattern.isEmpty ? 0 : rows.reduce(0) { $0 + $1.transactionalId.utf8.count }
        guard let expression = try? RegularExpression(pattern, memoryLimit: 1 << 20),
            expression.programSize * bytes <= maximumSteps
        else {
            return ListTransactionsResponse(errorCode: .invalidRegularExpression)
        }
        var matching = rows.filter { pattern.isEmpty || expression.matches($0.transactionalId) }
        matching.sort { Name($0.transactionalId) < Name($1.transactionalId) }
        return ListTransactionsResponse(unknownStateFilters: filter.unknownStates, transactionStates: matching)
    }
}
