import Synchronization

/// Bytes that connections may own together, over all event loops: frames that are not whole, frames held back, output that
/// peers have not taken. When it is used up, event loops stop reading until it is not.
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
