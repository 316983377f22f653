import MartletClocks
import MartletCollections

/// Deadlines by name, in a heap. Moving a deadline to a later time, as every heartbeat does, costs one look-up.
@usableFromInline
struct DeadlineTable<Name: Hashable> {
    /// The deadline of each name.
    @usableFromInline var deadlines: [Name: MonotonicTime] = [:]
    /// A heap with one or more entries for each name. The earliest entry of a name is never later than its deadline.
    @usableFromInline var heap = Heap<MonotonicTime, Name>()

    @inlinable var count: Int { deadlines.count }
    var heapSize: Int { heap.count }

    @inlinable init() {}

    /// The earliest time at which a deadline can pass.
    @inlinable var next: MonotonicTime? { heap.minKey }

    @inlinable mutating func set(_ name: Name, _ deadline: MonotonicTime) {
        let previous = deadlines.updateValue(deadline, forKey: name)
        if let previous, previous <= deadline { return }
        heap.insert(name, key: deadline)
        if heap.count > 2 * deadlines.count + 64 { rebuild() }
    }

    @inlinable func deadline(of name: Name) -> MonotonicTime? { deadlines[name] }

    @inlinable mutating func cancel(_ name: Name) { deadlines[name] = nil }

    /// Removes and returns a name whose deadline has passed.
    @inlinable mutating func pop(at now: MonotonicTime) -> Name? {
        while let (_, name) = heap.popMin(atMost: now) {
            guard let deadline = deadlines[name] else { continue }
            if deadline <= now {
                deadlines[name] = nil
                return name
            }
            heap.insert(name, key: deadline)
        }
        return nil
    }

    /// Drops the heap's entries for deadlines that were cancelled or moved.
    @inlinable mutating func rebuild() {
        heap = Heap()
        for (name, deadline) in deadlines { heap.insert(name, key: deadline) }
    }
}
