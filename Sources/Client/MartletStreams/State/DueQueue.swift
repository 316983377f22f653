/// Keys in the order of their due times: a binary heap. The order of keys with the same time is not defined.
struct DueQueue {
    struct Item {
        /// Milliseconds since 1970.
        let time: Int64
        let key: [UInt8]
    }

    private var items: [Item] = []

    var count: Int { items.count }

    func hasItem(dueBy time: Int64) -> Bool { !items.isEmpty && items[0].time <= time }

    mutating func insert(_ item: Item) {
        var index = items.count
        items.append(item)
        while index > 0, item.time < items[(index - 1) / 2].time {
            items.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    mutating func popFirst(dueBy time: Int64) -> Item? {
        guard hasItem(dueBy: time) else { return nil }
        items.swapAt(0, items.count - 1)
        let first = items.removeLast()
        var index = 0
        while true {
            var child = 2 * index + 1
            if child + 1 < items.count, items[child + 1].time < items[child].time { child += 1 }
            guard child < items.count, items[child].time < items[index].time else { return first }
            items.swapAt(index, child)
            index = child
        }
    }
}
