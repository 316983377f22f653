import Synchronization

/// Event loops that share threads while they have little to do.
///
/// Waking a thread costs more than most messages between event loops do. So under a light load one thread runs all of them in turn.
/// As the load grows they spread out, until each has its own thread. `ThreadAssignment` has the rules. Code on an event loop does
/// not notice any of this: an event loop moves only between two ticks, and never runs on two threads at once.
public final class EventLoopGroup: Sendable {
    /// The place of one event loop in its group.
    public struct Member: Sendable {
        let group: EventLoopGroup
        let index: Int
    }

    /// An event loop that one thread has given up, and another has not taken yet.
    ///
    /// `@unchecked Sendable` is sound because the first thread keeps no reference to the event loop or to anything on it. The
    /// group's mutex orders its last tick before the first one on the next thread.
    private struct MovingLoop: @unchecked Sendable {
        let loop: EventLoop
    }

    private struct State {
        var assignment: ThreadAssignment
        /// What waits for each thread.
        var arrivals: [[MovingLoop]]
    }

    /// One for each thread; none in a simulation.
    let wakers: [ThreadWaker]
    private let state: Mutex<State>

    /// Creates a group for so many event loops. Each joins through `EventLoopOptions.groupMember`.
    ///
    /// - Throws: if the kernel has no memory or descriptor left.
    public init(count: Int) throws(SystemError) {
        let threadCount = Simulation.onThisThread == nil ? count : 0
        wakers = try (0..<threadCount).map { (_) throws(SystemError) in try ThreadWaker() }
        state = Mutex(State(assignment: ThreadAssignment(count: count), arrivals: Array(repeating: [], count: count)))
    }

    /// The place with this index, from 0 to below `count`. It is for one event loop.
    public func member(_ index: Int) -> Member { Member(group: self, index: index) }

    /// Removes and returns the event loops that wait for a thread.
    func takeArrivals(of thread: Int) -> [EventLoop] {
        let arrivals = state.withLock { takeArrivals(of: thread, from: &$0) }
        return arrivals.map(\.loop)
    }

    /// Changes the assignment of the calling thread, and passes on the event loops that it loses.
    ///
    /// The arrivals are taken in the same step. Otherwise a thread could give away all that it has, and then find guests that
    /// were meant for it a moment earlier.
    ///
    /// - Parameter loops: what the thread runs. It keeps those that are returned, in the order of their indices.
    func reassign(
        _ loops: [EventLoop], of thread: Int, by change: (inout ThreadAssignment) -> [ThreadAssignment.Move]
    ) -> [EventLoop] {
        let running = loops.map { MovingLoop(loop: $0) }
        let (moves, kept) = state.withLock { (state) in
            var held = running + takeArrivals(of: thread, from: &state)
            held.sort { $0.loop.groupIndex < $1.loop.groupIndex }
            let moves = change(&state.assignment)
            for move in moves {
                let leaving = held.filter { move.loops.contains($0.loop.groupIndex) }
                held.removeAll { move.loops.contains($0.loop.groupIndex) }
                for moving in leaving { moving.loop.leaveThread() }
                state.arrivals[move.thread] += leaving
                wakers[move.thread].setHasArrivals(true)
            }
            return (moves, held)
        }
        for move in moves { wakers[move.thread].wake() }
        return kept.map(\.loop)
    }

    private func takeArrivals(of thread: Int, from state: inout State) -> [MovingLoop] {
        wakers[thread].setHasArrivals(false)
        defer { state.arrivals[thread] = [] }
        return state.arrivals[thread]
    }
}
