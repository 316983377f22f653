import MartletQuotas

/// Counts the keys of one share partition against the broker's budget for queues, and the share of the group's owner.
struct KeyAccounting {
    /// Up to this size, which is about 200 scheduled jobs, a partition is a small item of the budget.
    private static let smallBytes = 64 << 10

    private let budget: StateBudget
    private var owner = StateOwner.anonymous
    private var byteCount = 0

    init(budget: StateBudget) { self.budget = budget }

    /// The memory up to which the partition may add keys now.
    var maximumBytes: Int {
        let withinShare = budget.largestSize(ofItemWith: byteCount, of: owner)
        guard withinShare < Self.smallBytes else { return withinShare }
        let asSmallItem = min(byteCount + budget.roomForSmallItems(of: owner), Self.smallBytes)
        return max(withinShare, asSmallItem)
    }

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
