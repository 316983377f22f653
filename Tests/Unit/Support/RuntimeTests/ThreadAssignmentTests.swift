import MartletBytes
import Testing

@testable import MartletRuntime

@Suite struct ThreadAssignmentTests {
    private typealias Move = ThreadAssignment.Move

    @Test func idleThreadsBecomeOne() {
        #expect(merged(count: 4).loops == [[0, 1, 2, 3], [], [], []])
    }

    @Test func aBusyThreadGivesAwayHalf() {
        var assignment = merged(count: 8)
        #expect(assignment.report(0.6, of: 0) == [Move(loops: [4, 5, 6, 7], thread: 4)])
        #expect(assignment.report(0.6, of: 4) == [Move(loops: [6, 7], thread: 6)])
    }

    @Test func aSaturatedThreadGivesAwayAllGuests() {
        var assignment = merged(count: 4)
        _ = assignment.report(1, of: 0)
        #expect(assignment.loops == [[0], [1], [2], [3]])
        #expect(assignment.report(1, of: 0) == [])
    }

    @Test func aShortPauseMergesNothing() {
        var assignment = merged(count: 2)
        _ = assignment.report(1, of: 0)
        for thread in [0, 1, 0, 1] { #expect(assignment.report(0, of: thread, over: .milliseconds(100)) == []) }
    }

    @Test func threadsThatWouldSplitAgainStayApart() {
        var assignment = ThreadAssignment(count: 2)
        for thread in [0, 1, 0, 1] { #expect(assignment.report(0.2, of: thread) == []) }
    }

    /// It may be blocked in a write, and would hold up the guests too.
    @Test func aThreadThatIsAwakeGetsNoGuests() {
        var assignment = ThreadAssignment(count: 2)
        _ = assignment.report(0, of: 0)
        #expect(assignment.report(load: 0, over: .seconds(2), of: 1, isSleeping: { _ in false }) == [])
    }

    @Test func afterAStopEachEventLoopStaysOnItsThread() {
        var assignment = merged(count: 3)
        #expect(
            assignment.stopMerging(dismissingGuestsOf: 0) == [Move(loops: [1], thread: 1), Move(loops: [2], thread: 2)])
        for thread in 0..<3 { #expect(assignment.report(0, of: thread) == []) }
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func eachEventLoopHasOneThreadAndEachThreadItsOwnFirst(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        var assignment = ThreadAssignment(count: 13)
        for _ in 0..<500 {
            let running = assignment.loops.indices.filter { !assignment.loops[$0].isEmpty }
            let loads: [Double] = [0, 0, 0.05, 0.1, 0.6, 1]
            let load = loads.randomElement(using: &generator) ?? 0
            _ = assignment.report(load, of: running.randomElement(using: &generator) ?? 0)
            #expect(assignment.loops.joined().sorted() == Array(0..<13))
            #expect(assignment.loops.enumerated().allSatisfy { thread, loops in loops.first ?? thread == thread })
        }
    }

    private func merged(count: Int) -> ThreadAssignment {
        var assignment = ThreadAssignment(count: count)
        for thread in 0..<count { _ = assignment.report(0, of: thread) }
        return assignment
    }
}

extension ThreadAssignment {
    fileprivate mutating func report(_ load: Double, of thread: Int, over duration: Interval = .seconds(2)) -> [Move] {
        report(load: load, over: duration, of: thread, isSleeping: { _ in true })
    }
}
