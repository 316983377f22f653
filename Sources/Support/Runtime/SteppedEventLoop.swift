/// An event loop that runs only while its owner waits for something: for command-line programs that are written as straight code.
///
/// The owner's code runs between two ticks. It may use all that is on the event loop, but the memory of the last tick is gone.
package final class SteppedEventLoop {
    package let eventLoop: EventLoop
    private let waker: ThreadWaker

    /// - Throws: if the kernel has no memory or descriptor left.
    package init() throws(SystemError) {
        let group = try EventLoopGroup(count: 1)
        let poll = EventPoll(owning: try EventPoll.open())
        waker = group.wakers[0]
        eventLoop = EventLoop(
            name: "main", options: EventLoopOptions(), waker: EventLoopWaker(group.member(0)), poll: poll)
        eventLoop.watch(waker)
    }

    /// Runs ticks on the calling thread until one of them has made `isDone` true. It must not be called during a tick.
    package func run(until isDone: () -> Bool) {
        // `eventLoop.due` does not know of the output and the deadlines that were added since the last tick.
        var due = eventLoop.now
        while !isDone() {
            let eventCount = waitForEvents(until: due)
            eventLoop.tick(at: .current(), eventCount: eventCount)
            due = eventLoop.due
        }
    }

    /// Closes the connections as they are. The event loop cannot be used afterwards.
    package func end() { eventLoop.end() }

    /// Returns the number of events.
    private func waitForEvents(until due: MonotonicTime) -> Int {
        let now = MonotonicTime.current()
        guard due > now else { return eventLoop.poll.wait(milliseconds: 0) }
        let timeout = due == .distantFuture ? -1 : Int32(clamping: (due - now).millisecondsRoundedUp)
        waker.announceSleep()
        defer { waker.endSleep() }
        return eventLoop.poll.wait(milliseconds: eventLoop.hasInput ? 0 : timeout)
    }
}
