public import MartletBytes
import MartletCoordination
import MartletQuotas

/// The transactional ids of one coordinator. Changes can be reverted until they are committed.
public struct TransactionTable: Sequence {
    private var transactions = RevertibleDictionary<Name, Transaction>()
    /// The ids whose state is open.
    public private(set) var open: Set<Name> = []
    /// Counts the memory of each id.
    let ledger: StateLedger<Name>

    init(budget: StateBudget) { ledger = StateLedger(budget: budget) }

    public var count: Int { transactions.current.count }

    public subscript(id: Name) -> Transaction? { transactions[id] }

    public func makeIterator() -> [Name: Transaction].Iterator { transactions.current.makeIterator() }

    mutating func set(_ id: Name, _ transaction: Transaction?, in version: StateVersion) {
        changed(id, from: transactions.set(id, transaction, in: version), to: transaction)
    }

    mutating func commit(upTo version: StateVersion) { transactions.commit(upTo: version) }

    /// - Returns: the ids that were changed back.
    mutating func revert(to version: StateVersion) -> [Name] {
        var changes: [(id: Name, undone: Transaction?, restored: Transaction?)] = []
        transactions.revert(to: version) { changes.append(($0, $1, $2)) }
        for change in changes { changed(change.id, from: change.undone, to: change.restored) }
        return changes.map(\.id)
    }

    private mutating func changed(_ id: Name, from old: Transaction?, to new: Transaction?) {
        ledger.add(TransactionTable.size(id, new) - TransactionTable.size(id, old), to: id)
        if let new { ledger.assign(id, to: new.owner) }
        if new?.state.isOpen == true { open.insert(id) } else { open.remove(id) }
    }

    private static func size(_ id: Name, _ transaction: Transaction?) -> Int {
        guard let transaction else { return 0 }
        let fixed = 400
        let perTopic = 100
        return fixed + id.text.utf8.count + transaction.client.id.utf8.count + transaction.partitions.byteCount
            + perTopic * transaction.partitions.topics.count
    }
}
