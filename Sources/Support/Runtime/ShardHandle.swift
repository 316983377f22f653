import Glibc
import Synchronization

/// A shard as other threads see it.
public final class ShardHandle: Sendable {
    private let waker: ShardWaker
    private let thread: Mutex<SystemThread?>

    /// - Parameter thread: nil in a simulation.
    fileprivate init(waker: ShardWaker, thread: SystemThread?) {
        self.waker = waker
        self.thread = Mutex(thread)
    }

    /// Asks the shard to end after its current tick; returns at once.
    public func stop() { waker.signal(ShardWaker.stopBit) }

    /// Blocks until the shard's thread has ended. Only the first call waits.
    public func join() {
        if let simulation = Simulation.onThisThread { return simulation.wait { !simulation.runs(waker) } }
        let thread = thread.withLock { (thread) -> SystemThread? in
            defer { thread = nil }
            return thread
        }
        thread?.join()
    }
}

extension Shard {
    /// Starts a thread with a shard. `body` runs on it first and builds what lives there; then the loop runs until it is
    /// stopped.
    public static func start(
        name: String, options: ShardOptions = ShardOptions(), body: @escaping @Sendable (Shard) -> Void
    ) throws(SystemError) -> ShardHandle {
        try start(name: name, options: options, ShardWaker(), body)
    }

    /// Starts a thread with a shard that takes messages. `body` runs on it first, and builds what lives there. Messages may be
    /// posted at once: they wait until `body`, or what it begins, opens the inbox.
    public static func start<Message: Sendable>(
        name: String, options: ShardOptions = ShardOptions(), receiving _: Message.Type,
        body: @escaping @Sendable (Shard, Inbox<Message>) -> Void
    ) throws(SystemError) -> (handle: ShardHandle, mailbox: Mailbox<Message>) {
        let waker = try ShardWaker()
        let queue = MailboxQueue<Message>(waker: waker, bit: ShardWaker.firstMailboxBit, capacity: 1 << 20)
        let handle = try start(name: name, options: options, waker) { shard in
            // Until the inbox is open this one closes the queue.
            shard.mailboxes.append(MailboxReceiver(bit: queue.bit, drain: {}, close: { queue.close() }))
            body(shard, Inbox(shard: shard, queue: queue))
        }
        return (handle, Mailbox(queue: queue))
    }

    private static func start(
        name: String, options: ShardOptions, _ waker: ShardWaker, _ body: @escaping @Sendable (Shard) -> Void
    ) throws(SystemError) -> ShardHandle {
        if let simulation = Simulation.onThisThread {
            simulation.start(name: name, options: options, waker, body)
            return ShardHandle(waker: waker, thread: nil)
        }
        let poll = try EventPoll.open()
        do throws(SystemError) {
            let thread = try SystemThread.start(name: name) {
                runLoop(Shard(name: name, options: options, waker: waker, poll: EventPoll(owning: poll)), body)
            }
            return ShardHandle(waker: waker, thread: thread)
        } catch {
            close(poll)
            throw error
        }
    }

    /// Runs a shard on the calling thread until it is stopped: for command-line programs and tests.
    public static func run(
        name: String = "main", options: ShardOptions = ShardOptions(), body: (Shard) -> Void
    ) throws(SystemError) {
        let waker = try ShardWaker()
        let poll = EventPoll(owning: try EventPoll.open())
        runLoop(Shard(name: name, options: options, waker: waker, poll: poll), body)
    }

    private static func runLoop(_ shard: Shard, _ body: (Shard) -> Void) {
        body(shard)
        shard.loop()
    }
}
