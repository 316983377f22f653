import MartletClocks

/// Deadlines by name, in a heap. Moving a deadline to a later time, as every heartbeat does, costs one look-up.
@usableFromInline
struct DeadlineTable<Name: Hashable> {
    /// The deadline of each name.
    @usableFromInline var deadlines: [Name: MonotonicTime] = [:]
    /// A heap with one or more entries for each name. The earliest entry of a name is never later than its deadline.
    @usableFromInline var heap: [(deadline: MonotonicTime, name: Name)] = []

    @inlinable var count: Int { deadlines.count }
    var heapSize: Int { heap.count }

    @inlinable init() {}

    /// The earliest time at which a deadline can pass.
    @inlinable var next: MonotonicTime? { heap.first?.deadline }

    @inlinable mutating func set(_ name: Name, _ deadline: MonotonicTime) {
        let previous = deadlines.updateValue(deadline, forKey: name)
        if let previous, previous <= deadline { return }
        push(deadline, name)
        if heap.count > 2 * deadlines.count + 64 { rebuild() }
    }

    @inlinable func deadline(of name: Name) -> MonotonicTime? { deadlines[name] }

    @inlinable mutating func cancel(_ name: Name) { deadlines[name] = nil }

    /// Removes and returns a name whose deadline has passed.
    @inlinable mutating func pop(at now: MonotonicTime) -> Name? {
        while let first = heap.first, first.deadline <= now {
            removeFirst()
            guard let deadline = deadlines[first.name] else { continue }
            if deadline <= now {
                deadlines[first.name] = nil
                return first.name
            }
            push(deadline, first.name)
        }
        return nil
    }

    /// Drops the heap's entries for deadlines that were cancelled or moved.
    @inlinable mutating func rebuild() {
        heap.removeAll(keepingCapacity: true)
        for (name, deadline) in deadlines { push(deadline, name) }
    }

    @inlinable mutating func push(_ deadline: MonotonicTime, _ name: Name) {
        heap.append((deadline, name))
        var child = heap.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard heap[child].deadline < heap[parent].deadline else { break }
            heap.swapAt(child, parent)
            child = parent
        }
    }

    @inlinable mutating func removeFirst() {
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var parent = 0
        while true {
            let left = 2 * parent + 1
            guard left < heap.count else { return }
            let right = left + 1
            let child = right < heap.count && heap[right].deadline < heap[left].deadline ? right : left
            guard heap[child].deadline < heap[parent].deadline else { return }
            heap.swapAt(child, parent)
            parent = child
        }
    }
}
