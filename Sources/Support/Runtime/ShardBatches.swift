public import MartletBytes

/// Items for other shards, collected so that each shard gets one message with all of its own.
public struct ShardBatches<Item> {
    /// The items by the index of their shard. It is empty until there is one.
    @usableFromInline var items: [[Item]] = []

    @inlinable
    public init() {}

    @inlinable
    public mutating func append(_ item: Item, for shard: ShardIndex) {
        while items.count <= shard.rawValue { items.append([]) }
        items[shard.rawValue].append(item)
    }

    /// Calls `body` for each shard that has items, with them in the order in which they were appended.
    @inlinable
    public func forEachBatch(_ body: (ShardIndex, [Item]) -> Void) {
        for index in items.indices where !items[index].isEmpty { body(ShardIndex(index), items[index]) }
    }
}
