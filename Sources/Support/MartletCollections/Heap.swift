/// A priority queue: a binary heap that returns the value with the lowest key first.
///
/// Inserting and removing take O(log n). Values with equal keys come in no particular order, but the same calls always
/// give the same order.
public struct Heap<Key: Comparable, Value> {
    public typealias Entry = (key: Key, value: Value)

    /// No entry has a lower key than its parent. The children of index i are at 2i + 1 and 2i + 2.
    @usableFromInline var entries: [Entry] = []

    @inlinable public init() {}

    @inlinable public var count: Int { entries.count }
    @inlinable public var isEmpty: Bool { entries.isEmpty }
    /// The lowest key; nil if the heap is empty.
    @inlinable public var minKey: Key? { entries.isEmpty ? nil : entries[0].key }

    @inlinable
    public mutating func insert(_ value: Value, key: Key) {
        entries.append((key, value))
        var child = entries.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard entries[child].key < entries[parent].key else { return }
            entries.swapAt(child, parent)
            child = parent
        }
    }

    /// Removes and returns an entry with the lowest key; nil if the heap is empty.
    @inlinable
    public mutating func popMin() -> Entry? {
        guard !entries.isEmpty else { return nil }
        entries.swapAt(0, entries.count - 1)
        let lowest = entries.removeLast()
        var parent = 0
        while true {
            let left = 2 * parent + 1
            guard left < entries.count else { return lowest }
            let right = left + 1
            let child = right < entries.count && entries[right].key < entries[left].key ? right : left
            guard entries[child].key < entries[parent].key else { return lowest }
            entries.swapAt(child, parent)
            parent = child
        }
    }

    /// Like `popMin()`, but returns nil if all keys are above `limit`.
    @inlinable
    public mutating func popMin(atMost limit: Key) -> Entry? {
        guard let minKey, minKey <= limit else { return nil }
        return popMin()
    }
}
