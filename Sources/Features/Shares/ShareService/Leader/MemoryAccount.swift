import MartletQuotas

/// Counts the keys or the caches of one share partition against the broker's budget for them, and the share of the group's owner.
struct MemoryAccount {
    /// Up to this size, which is about 200 scheduled jobs, a partition is a small item of the budget.
    private static let smallBytes = 64 << 10

    private let budget: StateBudget
    private var owner = StateOwner.anonymous
    private var byteCount = 0

    init(budget: StateBudget) { self.budget = budget }

    /// The memory up to which the partition may grow now.
    var maximumBytes: Int {
        let withinShare = budget.largestSize(ofItemWith: byteCount, of: owner)
        guard withinShare < Self.smallBytes else { return withinShare }
        let asSmallItem = min(byteCount + budget.roomForSmallItems(of: owner), Self.smallBytes)
        return max(withinShare, asSmallItem)
    }

    /// Whether the owner's share has room for as much memory again.
    var hasRoomToDouble: Bool { budget.hasRoom(for: byteCount, of: owner) }

    mutating func assign(to newOwner: StateOwner) {
        budget.add(-byteCount, for: owner)
        budget.add(byteCount, for: newOwner)
        owner = newOwner
    }

    /// Counts the memory that is taken now, also beyond the budget.
    mutating func resize(to bytes: Int) {
        guard bytes != byteCount else { return }
        budget.add(bytes - byteCount, for: owner)
        byteCount = bytes
    }
}
