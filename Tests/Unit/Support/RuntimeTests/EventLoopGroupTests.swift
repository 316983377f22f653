import Glibc
import MartletRuntime
import MartletTestSupport
import Testing

@Suite struct EventLoopGroupTests {
    @Test func eventLoopsShareAThreadUntilOneIsBusy() throws {
        let group = try TestGroup(count: 4)
        defer { group.stop() }
        #expect(try group.waitForThreads(1))
        group.keepBusy(2, until: { $0.statistics.threadIndex == 2 })
        #expect(try group.waitUntil { $0[2] == 2 })
        #expect(try group.waitForThreads(1))
    }

    @Test func aGuestGetsTheEventsOfItsSocketsAndItsDeadlines() throws {
        let group = try TestGroup(count: 3)
        defer { group.stop() }
        #expect(try group.waitForThreads(1))
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        defer { for end in ends { close(end) } }
        let (readEnd, writeEnd) = (ends[0], ends[1])
        let events = Reports<String>()
        group.run(on: 2) { loop in
            var watch: (any DescriptorWatch)?
            watch = try? loop.watch(readEnd, for: .input) { _ in
                watch?.cancel()
                events.report("readable")
                loop.schedule(after: .milliseconds(3)) { events.report("due") }
            }
            events.report("watching")
        }
        #expect(events.next() == "watching")
        write(writeEnd, "x", 1)
        #expect(events.next() == "readable")
        #expect(events.next() == "due")
    }

    /// Otherwise a request would time out although its response has arrived.
    @Test func inputComesBeforeADeadlineAfterALongTickOfAnotherGuest() throws {
        let group = try TestGroup(count: 3)
        defer { group.stop() }
        #expect(try group.waitForThreads(1))
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        try #require(fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0)
        defer { for end in ends { close(end) } }
        let (readEnd, writeEnd) = (ends[0], ends[1])
        let unreadAtDeadline = Reports<Int>()
        let readAll = { @Sendable () -> Int in
            var byte: UInt8 = 0
            return max(read(readEnd, &byte, 1), 0)
        }
        group.run(on: 2) { loop in
            let watch = try? loop.watch(readEnd, for: .input) { _ in _ = readAll() }
            loop.schedule(after: .milliseconds(100)) {
                watch?.cancel()
                unreadAtDeadline.report(readAll())
            }
            group.run(on: 1) { _ in
                write(writeEnd, "x", 1)
                usleep(200_000)
            }
        }
        #expect(unreadAtDeadline.next() == 0)
        // The pipe is closed only when the long tick has ended.
        #expect(try group.threadIndex(of: 1) != nil)
    }

    /// A message that is lost, or whose receiver is not woken, ends the chain.
    @Test func aChainOfMessagesSurvivesTheMoves() throws {
        let group = try TestGroup(count: 5)
        defer { group.stop() }
        let hops = Reports<Int>()
        for _ in 0..<3 {
            #expect(try group.waitForThreads(1))
            group.run(on: 0) { group.pass(hop: 0, from: $0, until: .current() + .milliseconds(300), then: hops) }
            #expect(hops.next() ?? 0 > 0)
        }
    }

    @Test func aGuestCanBeStoppedAlone() throws {
        let group = try TestGroup(count: 3)
        defer { group.stop() }
        #expect(try group.waitForThreads(1))
        group.handles[1].stop()
        group.handles[1].join()
        #expect(try group.threadIndex(of: 0) == 0)
        #expect(try group.threadIndex(of: 2) == 2)
    }

    @Test func theOwnEventLoopOfAThreadCanBeStoppedBeforeItsGuests() throws {
        let group = try TestGroup(count: 3)
        defer { group.stop() }
        #expect(try group.waitForThreads(1))
        group.handles[0].stop()
        group.handles[0].join()
        #expect(try group.threadIndex(of: 1) == 1)
    }
}

/// Event loops of one group that run the functions which they are sent.
private struct TestGroup: Sendable {
    private(set) var handles: [EventLoopHandle] = []
    private var mailboxes: [Mailbox<ShardCall<EventLoop>>] = []

    init(count: Int) throws {
        let group = try EventLoopGroup(count: count)
        for index in 0..<count {
            var options = EventLoopOptions()
            options.groupMember = group.member(index)
            let (handle, mailbox) = try EventLoop.start(
                name: "member", options: options, receiving: ShardCall<EventLoop>.self
            ) { loop, inbox in
                inbox.open { $0.body(loop) }
            }
            handles.append(handle)
            mailboxes.append(mailbox)
        }
    }

    func run(on index: Int, _ body: @escaping @Sendable (EventLoop) -> Void) { mailboxes[index].post(.call(body)) }

    func threadIndex(of index: Int) throws -> Int? {
        let response = try Rendezvous<Int>()
        run(on: index) { response.put($0.statistics.threadIndex) }
        return response.wait(within: .seconds(60))
    }

    /// Waits until the thread indices of the event loops meet the condition. Returns false after two minutes.
    func waitUntil(_ condition: ([Int?]) -> Bool) throws -> Bool {
        let end = MonotonicTime.current() + .seconds(120)
        while MonotonicTime.current() < end {
            if condition(try mailboxes.indices.map(threadIndex)) { return true }
            usleep(20_000)
        }
        return false
    }

    func waitForThreads(_ count: Int) throws -> Bool { try waitUntil { Set($0).count == count } }

    func keepBusy(_ index: Int, until isDone: @escaping @Sendable (EventLoop) -> Bool) {
        run(on: index) { loop in
            usleep(5_000)
            if !isDone(loop) { keepBusy(index, until: isDone) }
        }
    }

    /// Sends one message round the event loops until a time, and reports the number of its hops.
    func pass(hop: Int, from loop: EventLoop, until end: MonotonicTime, then hops: Reports<Int>) {
        guard loop.now < end || hop == 0 else { return hops.report(hop) }
        let next = mailboxes[hop % mailboxes.count]
        loop.post(.call { pass(hop: hop + 1, from: $0, until: end, then: hops) }, to: next)
    }

    func stop() {
        for handle in handles { handle.stop() }
        for handle in handles { handle.join() }
    }
}
