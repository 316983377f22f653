import Glibc
import Synchronization

/// An event loop as other threads see it.
public final class EventLoopHandle: Sendable {
    private let waker: EventLoopWaker
    private let thread: Mutex<SystemThread?>

    /// - Parameter thread: nil in a simulation.
    fileprivate init(waker: EventLoopWaker, thread: SystemThread?) {
        self.waker = waker
        self.thread = Mutex(thread)
    }

    /// Asks the event loop to end after its current tick; returns at once.
    public func stop() { waker.signal(EventLoopWaker.stopBit) }

    /// Blocks until the event loop's thread has ended. Only the first call waits.
    public func join() {
        if let simulation = Simulation.onThisThread { return simulation.wait { !simulation.runs(waker) } }
        let thread = thread.withLock { (thread) -> SystemThread? in
            defer { thread = nil }
            return thread
        }
        thread?.join()
    }
}

extension EventLoop {
    /// Starts a thread with an event loop. `body` runs on it first and builds what lives there; then the loop runs until it is
    /// stopped.
    ///
    /// - Throws: if the kernel has no thread, memory or descriptor left.
    public static func start(
        name: String, options: EventLoopOptions = EventLoopOptions(), body: @escaping @Sendable (EventLoop) -> Void
    ) throws(SystemError) -> EventLoopHandle {
        let member = try options.memberOfGroup()
        return try start(name: name, options: options, member: member, waker: EventLoopWaker(member), body: body)
    }

    /// Starts a thread with an event loop that takes messages. `body` runs on it first, and builds what lives there. Messages may be
    /// posted at once: they wait until `body`, or what it begins, opens the inbox.
    ///
    /// - Throws: if the kernel has no thread, memory or descriptor left.
    public static func start<Message: Sendable>(
        name: String, options: EventLoopOptions = EventLoopOptions(), receiving _: Message.Type,
        body: @escaping @Sendable (EventLoop, Inbox<Message>) -> Void
    ) throws(SystemError) -> (handle: EventLoopHandle, mailbox: Mailbox<Message>) {
        let member = try options.memberOfGroup()
        let waker = EventLoopWaker(member)
        let queue = MailboxQueue<Message>(waker: waker, bit: EventLoopWaker.firstMailboxBit, capacity: 1 << 20)
        let handle = try start(name: name, options: options, member: member, waker: waker) { eventLoop in
            // Until the inbox is open this one closes the queue.
            eventLoop.mailboxes.append(MailboxReceiver(bit: queue.bit, drain: {}, close: { queue.close() }))
            body(eventLoop, Inbox(eventLoop: eventLoop, queue: queue))
        }
        return (handle, Mailbox(queue: queue))
    }

    private static func start(
        name: String, options: EventLoopOptions, member: EventLoopGroup.Member, waker: EventLoopWaker,
        body: @escaping @Sendable (EventLoop) -> Void
    ) throws(SystemError) -> EventLoopHandle {
        if let simulation = Simulation.onThisThread {
            simulation.start(name: name, options: options, waker, body)
            return EventLoopHandle(waker: waker, thread: nil)
        }
        let poll = try EventPoll.open()
        do throws(SystemError) {
            let thread = try SystemThread.start(name: name) {
                let eventLoop = EventLoop(name: name, options: options, waker: waker, poll: EventPoll(owning: poll))
                eventLoop.run(as: member, body: body)
            }
            return EventLoopHandle(waker: waker, thread: thread)
        } catch {
            close(poll)
            throw error
        }
    }

    /// Runs an event loop on the calling thread until it is stopped: for command-line programs and tests.
    ///
    /// - Throws: if the kernel has no memory or descriptor left.
    public static func run(
        name: String = "main", options: EventLoopOptions = EventLoopOptions(), body: (EventLoop) -> Void
    ) throws(SystemError) {
        let member = try options.memberOfGroup()
        let poll = EventPoll(owning: try EventPoll.open())
        EventLoop(name: name, options: options, waker: EventLoopWaker(member), poll: poll).run(as: member, body: body)
    }

    private func run(as member: EventLoopGroup.Member, body: (EventLoop) -> Void) {
        body(self)
        EventLoopThread(self, as: member).run()
    }
}

extension EventLoopOptions {
    /// An event loop that is given no group has one to itself.
    fileprivate func memberOfGroup() throws(SystemError) -> EventLoopGroup.Member {
        if let groupMember { return groupMember }
        return try EventLoopGroup(count: 1).member(0)
    }
}
