import MartletCollections

/// Keys in the order of their due times.
struct DueQueue {
    struct Item {
        /// Milliseconds since 1970.
        let time: Int64
        let key: [UInt8]
    }

    private struct Rank: Comparable {
        let time: Int64
        let key: [UInt8]?

        static func < (left: Self, right: Self) -> Bool {
            guard left.time == right.time else { return left.time < right.time }
            guard let leftKey = left.key, let rightKey = right.key else { return false }
            return leftKey.lexicographicallyPrecedes(rightKey)
        }
    }

    /// Whether keys with the same time come in the order of their bytes. Otherwise their order depends on when the cache was
    /// emptied. That is faster, and does no harm if due entries have no results.
    let sortsKeys: Bool
    private var heap = Heap<Rank, [UInt8]>()

    init(sortsKeys: Bool) { self.sortsKeys = sortsKeys }

    var count: Int { heap.count }

    /// Only for a queue that sorts its keys.
    var first: Item? { heap.minKey.flatMap { rank in rank.key.map { Item(time: rank.time, key: $0) } } }

    func hasItem(notAfter item: Item) -> Bool {
        guard let earliest = heap.minKey else { return false }
        return earliest <= rank(of: item)
    }

    mutating func insert(_ item: Item) { heap.insert(item.key, key: rank(of: item)) }

    mutating func popFirst(dueBy time: Int64) -> Item? {
        guard let earliest = heap.minKey, earliest.time <= time else { return nil }
        return heap.popMin().map { rank, key in Item(time: rank.time, key: key) }
    }

    private func rank(of item: Item) -> Rank { Rank(time: item.time, key: sortsKeys ? item.key : nil) }
}
