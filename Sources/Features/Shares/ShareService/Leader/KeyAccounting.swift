import MartletQuotas

/// Counts the keys of one share partition against the broker's budget for queues, and the share of the group's owner.
struct KeyAccounting {
    /// A partition may always have about 100 keys. So a queue without a backlog of keys goes on, whatever others hold.
    private static let guaranteedBytes = 32 << 10

    private let budget: StateBudget
    private var owner = StateOwner.anonymous
    private var byteCount = 0

    init(budget: StateBudget) { self.budget = budget }

    /// The memory up to which the partition may add keys now.
    var maximumBytes: Int { max(budget.largestSize(ofItemWith: byteCount, of: owner), Self.guaranteedBytes) }

    mutating func assign(to newOwner: StateOwner) {
        budget.add(-byteCount, for: owner)
        budget.add(byteCount, for: newOwner)
        owner = newOwner
    }

    /// Counts the memory that the keys take now, also beyond the budget.
    mutating func resize(to bytes: Int) {
        budget.add(bytes - byteCount, for: owner)
        byteCount = bytes
    }
}
