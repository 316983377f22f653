import Synchronization

/// The memory that the connections of all event loops may own together: incomplete frames, held frames and pending
/// output. While it is used up, event loops stop reading.
public final class MemoryBudget: Sendable {
    public let limit: Int
    private let bytes = Atomic<Int>(0)

    public init(limit: Int) {
        precondition(limit > 0, "a budget of nothing lets nothing in")
        self.limit = limit
    }

    public var used: Int { bytes.load(ordering: .relaxed) }
    var isExceeded: Bool { used > limit }
    var isHalfUsed: Bool { used > limit / 2 }

    func charge(_ delta: Int) { bytes.wrappingAdd(delta, ordering: .relaxed) }
}
