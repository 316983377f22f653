/// A thread of an `EventLoopGroup`. It waits for events, runs the ticks of its event loops, and measures its load.
///
/// It waits in the epoll instance of its own event loop, which also watches those of the guests. After each wait comes a *round*:
/// every event loop that has work runs a tick, again and again until none has. So a request and all the messages that it causes
/// are handled in one round, without a system call for any message.
final class EventLoopThread {
    /// After this time a round begins no further pass over the event loops, because their sockets have to be polled.
    private static let longestRound = Interval.milliseconds(2)
    /// The load is reported after this time, or as soon as it is certain to be too high.
    private static let loadPeriod = Interval.milliseconds(100)
    private static let busyTimeOfSplit = Interval(
        nanoseconds: Int64(Double(loadPeriod.nanoseconds) * ThreadAssignment.splitLoad))

    private let group: EventLoopGroup
    private let index: Int
    private let waker: ThreadWaker
    /// The thread's own event loop, and then its guests; empty while another thread runs them.
    private var loops: [EventLoop] = []
    /// The threads that have messages from these event loops, and have not been woken for them yet.
    private var receivers: [ThreadWaker] = []
    /// When the last tick or wait has ended.
    private var now = MonotonicTime.current()
    private var roundStart = MonotonicTime.current()
    /// Whether the last round has left work undone.
    private var isBehind = false
    private var periodStart = MonotonicTime.current()
    private var busyInPeriod = Interval.zero
    private var cpuClock = ThreadCPUClock()

    init(_ own: EventLoop, as member: EventLoopGroup.Member) {
        group = member.group
        index = member.index
        waker = group.wakers[index]
        own.watch(waker)
        keep([own])
    }

    /// Runs until the thread's own event loop has been stopped, and ends it.
    func run() {
        _ = cpuClock.lap(at: now, cpuTime: Interval.threadCPUTime)
        while true {
            if waker.hasArrivals { keep(loops + group.takeArrivals(of: index)) }
            guard let own = loops.first else {
                waitForLoops()
                continue
            }
            if own.isStopping {
                dismissGuestsForGood()
                own.leaveThread()
                own.end()
                return
            }
            runRound(own)
            if loops.dropFirst().contains(where: \.isStopping) { dismissGuestsForGood() }
            reportLoadIfDue()
        }
    }

    // MARK: Rounds

    private var hasGuests: Bool { loops.count > 1 }
    private var isRoundOver: Bool { now - roundStart >= EventLoopThread.longestRound }

    private func runRound(_ own: EventLoop) {
        let eventCount = waitForEvents(in: own)
        now = .current()
        roundStart = now
        tick(own, eventCount: eventCount)
        if hasGuests { runGuests() }
        wakeReceivers()
        busyInPeriod = busyInPeriod + (now - roundStart)
    }

    private func runGuests() {
        var hasTicked = false
        repeat {
            hasTicked = tickLoopsWithWork()
        } while hasTicked && !isRoundOver
        isBehind = hasTicked
    }

    /// Returns whether any event loop had work.
    private func tickLoopsWithWork() -> Bool {
        var hasTicked = false
        for loop in loops where loop.hasInput || loop.due <= now {
            guard !loop.isStopping else { continue }
            // After a long tick of another event loop, the thread's last wait is out of date. A deadline would then time out a
            // peer whose response has arrived meanwhile.
            let needsPoll = loop.hasEventsAsGuest || isRoundOver
            tick(loop, eventCount: needsPoll ? loop.collectEvents() : 0)
            hasTicked = true
        }
        return hasTicked
    }

    private func tick(_ loop: EventLoop, eventCount: Int) {
        now = loop.tick(at: now, eventCount: eventCount)
        if let used = cpuClock.lap(at: now, cpuTime: Interval.threadCPUTime) { loop.statistics.tickTimes.record(used) }
        wakeReceiversIfDue()
    }

    /// Whether another event loop of this thread has input that it will handle in this round.
    ///
    /// It is false after a round that has left work undone. Otherwise an event loop could yield to the others forever.
    func hasOthersWithInput(besides loop: EventLoop) -> Bool {
        hasGuests && !isBehind && loops.contains { $0 !== loop && $0.hasInput }
    }

    // MARK: Waiting and waking

    /// Returns the number of events of the thread's own event loop.
    private func waitForEvents(in own: EventLoop) -> Int {
        var timeout = millisecondsUntilDue
        guard timeout != 0 else { return own.poll.wait(milliseconds: 0) }
        waker.announceSleep()
        defer { waker.endSleep() }
        let hasWork = waker.hasArrivals || loops.contains(where: \.hasInput)
        if hasWork { timeout = 0 }
        return own.poll.wait(milliseconds: timeout)
    }

    /// For how long the thread may wait; -1 without a limit.
    private var millisecondsUntilDue: Int32 {
        var due = MonotonicTime.distantFuture
        for loop in loops { due = min(due, loop.due) }
        if due == .distantFuture { return -1 }
        return due > now ? Int32(clamping: (due - now).millisecondsRoundedUp) : 0
    }

    private func waitForLoops() {
        waker.announceSleep()
        if !waker.hasArrivals {
            waker.sleep(atMost: FreedMemory.releaseInterval)
        }
        waker.endSleep()
        // No event loop does this for the thread now.
        FreedMemory.releaseEndOfOwnHeap(above: FreedMemory.slack)
        now = .current()
        beginPeriod()
    }

    /// Notes a thread that has to be woken for a message.
    func wakeLater(_ receiver: ThreadWaker) {
        guard receiver !== waker, !receivers.contains(where: { $0 === receiver }) else { return }
        receivers.append(receiver)
    }

    /// Wakes the receivers of messages, unless guests may add further messages in this round.
    func wakeReceiversIfDue() {
        if !hasGuests || isRoundOver { wakeReceivers() }
    }

    func wakeReceivers() {
        while let receiver = receivers.popLast() { receiver.wake() }
    }

    // MARK: Moving event loops

    private func reportLoadIfDue() {
        guard group.wakers.count > 1 else { return }
        let duration = now - periodStart
        guard duration >= EventLoopThread.loadPeriod || busyInPeriod > EventLoopThread.busyTimeOfSplit else { return }
        let load = Double(busyInPeriod.nanoseconds) / Double(duration.nanoseconds)
        beginPeriod()
        reassign { [index, group] assignment in
            assignment.report(load: load, over: duration, of: index, isSleeping: { group.wakers[$0].isSleeping })
        }
    }

    private func beginPeriod() {
        periodStart = now
        busyInPeriod = .zero
    }

    private func dismissGuestsForGood() { reassign { [index] in $0.stopMerging(dismissingGuestsOf: index) } }

    private func reassign(by change: (inout ThreadAssignment) -> [ThreadAssignment.Move]) {
        keep(group.reassign(loops, of: index, by: change))
    }

    /// Makes these the thread's event loops. The first is its own: a thread that has nothing gets that before any guest.
    private func keep(_ kept: [EventLoop]) {
        loops = kept
        guard let own = kept.first else { return }
        precondition(own.groupIndex == index, "a thread has guests only beside its own event loop")
        if own.thread == nil { own.join(self, index: index) }
        do {
            for guest in kept where guest.thread == nil { try guest.join(self, index: index, asGuestOf: own) }
        } catch {
            // Each event loop can still run on its own thread, which needs nothing more from the kernel.
            dismissGuestsForGood()
        }
    }
}
