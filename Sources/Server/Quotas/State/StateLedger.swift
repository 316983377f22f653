/// The sizes and the owners of the items that one coordinator or shard counts against a `StateBudget`.
///
/// An *item* is a group, a producer or a transactional id. It exists while its size is above zero. A ledger belongs to
/// one thread. When it is released, as at the end of a coordinator, its items no longer count.
public final class StateLedger<Key: Hashable> {
    private struct Item {
        var owner = StateOwner.anonymous
        var byteCount = 0
    }

    public let budget: StateBudget
    /// The size of all items.
    public private(set) var byteCount = 0
    private var items: [Key: Item] = [:]

    public init(budget: StateBudget) { self.budget = budget }

    deinit {
        for item in items.values { budget.add(-item.byteCount, for: item.owner) }
    }

    /// Whether a user's request may create an item, or add to it.
    ///
    /// An item may grow while its owner has room for it a second time. So one that grows without end is stopped while
    /// the smaller ones still have room, also among clients without a login.
    public func admits(_ key: Key, for requester: StateOwner) -> Bool {
        if budget.isAmple { return true }
        guard let item = items[key] else { return budget.admitsNewItem(of: requester) }
        let payer = item.owner == .anonymous ? requester : item.owner
        return budget.hasRoom(for: item.byteCount, of: payer)
    }

    /// Changes the size of an item by a positive or negative number of bytes. A new item has no owner yet.
    public func add(_ bytes: Int, to key: Key) {
        guard bytes != 0 else { return }
        var item = items[key] ?? Item()
        item.byteCount += bytes
        items[key] = item.byteCount == 0 ? nil : item
        byteCount += bytes
        budget.add(bytes, for: item.owner)
    }

    /// The user against whom an item counts; nil if it has no owner, or does not exist.
    public func owner(of key: Key) -> StateOwner? {
        guard let owner = items[key]?.owner, owner != .anonymous else { return nil }
        return owner
    }

    /// Makes a user the owner of an item that exists and has none.
    public func assign(_ key: Key, to owner: StateOwner) {
        guard owner != .anonymous, let item = items[key], item.owner == .anonymous else { return }
        items[key]?.owner = owner
        budget.add(-item.byteCount, for: .anonymous)
        budget.add(item.byteCount, for: owner)
    }
}
