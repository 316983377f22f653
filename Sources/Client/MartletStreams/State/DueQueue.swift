import MartletCollections

/// Keys in the order of their due times. The order of keys with the same time is not defined.
struct DueQueue {
    struct Item {
        /// Milliseconds since 1970.
        let time: Int64
        let key: [UInt8]
    }

    private var heap = Heap<Int64, [UInt8]>()

    var count: Int { heap.count }

    func hasItem(dueBy time: Int64) -> Bool {
        guard let earliest = heap.minKey else { return false }
        return earliest <= time
    }

    mutating func insert(_ item: Item) { heap.insert(item.key, key: item.time) }

    mutating func popFirst(dueBy time: Int64) -> Item? {
        heap.popMin(atMost: time).map { time, key in Item(time: time, key: key) }
    }
}
