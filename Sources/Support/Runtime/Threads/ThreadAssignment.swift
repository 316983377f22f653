/// Decides which thread of an `EventLoopGroup` runs which event loops. It does no I/O.
///
/// Event loop `i` and thread `i` belong together. A thread runs either nothing, or its own event loop and any number of *guests*
/// with higher indices. Its *load* is the share of time in which it does not wait for events, from 0 to 1.
struct ThreadAssignment {
    /// Event loops that go to another thread.
    struct Move: Equatable {
        let loops: [Int]
        let thread: Int
    }

    /// A thread above this load gives away half of its event loops.
    static let splitLoad = 0.5
    /// A thread above this load gives away all guests, because nobody knows how much more they would do.
    static let saturatedLoad = 0.9
    /// Two threads become one if their loads add up to less. The distance to `splitLoad` keeps them from splitting again.
    static let mergeLoad = 0.35
    /// A high load is forgotten at this rate, so that a short pause in the traffic does not merge the threads.
    private static let decayPerSecond = 1.0

    /// The event loops of each thread, in ascending order.
    private(set) var loops: [[Int]]
    private var loads: [Double]
    private var isMergingOver = false

    /// Each event loop begins on its own thread, which counts as busy until it has been measured.
    init(count: Int) {
        loops = (0..<count).map { [$0] }
        loads = Array(repeating: 1, count: count)
    }

    /// Notes the load of a thread that runs event loops, and returns those that it has to give away.
    ///
    /// - Parameters:
    ///   - duration: for how long the load was measured.
    ///   - isSleeping: whether a thread waits for events at this moment. One that does not may be blocked, and its last load
    ///     would not show that.
    mutating func report(load: Double, over duration: Interval, of thread: Int, isSleeping: (Int) -> Bool) -> [Move] {
        let decay = ThreadAssignment.decayPerSecond * Double(duration.nanoseconds) / 1e9
        loads[thread] = max(load, loads[thread] - decay)
        if load > ThreadAssignment.saturatedLoad { return dismissGuests(of: thread) }
        if load > ThreadAssignment.splitLoad { return split(thread) }
        return merge(thread, isSleeping: isSleeping)
    }

    /// Stops the merging of threads for good, and dismisses the guests of this one. A thread calls it if it cannot run a guest,
    /// or if one of its event loops is to end, which only its own thread may do.
    mutating func stopMerging(dismissingGuestsOf thread: Int) -> [Move] {
        isMergingOver = true
        return dismissGuests(of: thread)
    }

    private mutating func dismissGuests(of thread: Int) -> [Move] {
        loops[thread].dropFirst().map { detach([$0], from: thread) }
    }

    private mutating func split(_ thread: Int) -> [Move] {
        let count = loops[thread].count
        guard count > 1 else { return [] }
        return [detach(Array(loops[thread][(count / 2)...]), from: thread)]
    }

    /// Gives guests to the thread of the first of them, which runs nothing so far.
    private mutating func detach(_ guests: [Int], from thread: Int) -> Move {
        let target = guests[0]
        loops[thread].removeAll { guests.contains($0) }
        loops[target] = guests
        loads[target] = loads[thread]
        return Move(loops: guests, thread: target)
    }

    private mutating func merge(_ thread: Int, isSleeping: (Int) -> Bool) -> [Move] {
        guard !isMergingOver else { return [] }
        let target = (0..<thread).first { other in
            !loops[other].isEmpty && loads[other] + loads[thread] < ThreadAssignment.mergeLoad && isSleeping(other)
        }
        guard let target else { return [] }
        let move = Move(loops: loops[thread], thread: target)
        loops[target] = (loops[target] + move.loops).sorted()
        loads[target] += loads[thread]
        loops[thread] = []
        return [move]
    }
}
