import MartletBytes
import MartletClocks
import MartletCoordination
public import MartletKafkaMessages

/// Which transactional ids ListTransactions requests (KIP-664, KIP-994, KIP-1152).
public struct TransactionFilter: Sendable {
    /// Kafka knows two more states, which are never stored.
    private static let stateNames = Set(TransactionState.allCases.map(\.name) + ["Dead", "PrepareEpochFence"])

    private let states: Set<String>
    private let producerIDs: Set<Int64>
    /// Milliseconds; negative for any.
    private let duration: Int64

    public init(_ request: ListTransactionsRequest) {
        states = Set(request.stateFilters)
        producerIDs = Set(request.producerIdFilters)
        duration = request.durationFilter
    }

    public var unknownStates: [String] { states.subtracting(TransactionFilter.stateNames).sorted() }

    /// The rows that pass all filters but the pattern.
    public func rows(of table: TransactionTable, at now: WallTime) -> [ListTransactionsResponse.TransactionState] {
        table.compactMap { id, transaction in
            guard states.isEmpty || states.contains(transaction.state.name),
                producerIDs.isEmpty || producerIDs.contains(transaction.producer.id),
                duration < 0 || now.timestamp - transaction.startTime >= duration
            else { return nil }
            var row = ListTransactionsResponse.TransactionState()
            row.transactionalId = id.text
            row.producerId = transaction.producer.id
            row.transactionState = transaction.state.name
            return row
        }
    }
}
