import Synchronization

/// The sending side of an event loop's mailbox; any thread may post. The messages of one poster arrive in order.
///
/// Posting and receiving are inlinable: for a type that is not known they take five times as many instructions.
public struct Mailbox<Message: Sendable>: Sendable {
    @usableFromInline let queue: MailboxQueue<Message>

    @usableFromInline init(queue: MailboxQueue<Message>) { self.queue = queue }

    /// Posts a message. False if the event loop has ended or the mailbox is full; the message is dropped then.
    @discardableResult @inlinable
    public func post(_ message: Message) -> Bool {
        let isQueued = queue.enqueue(message)
        if isQueued { queue.wake() }
        return isQueued
    }
}

@usableFromInline
final class MailboxQueue<Message: Sendable>: Sendable {
    @usableFromInline
    struct State {
        @usableFromInline var messages: [Message] = []
        @usableFromInline var isOpen = true
    }

    @usableFromInline let state = Mutex(State())
    @usableFromInline let waker: EventLoopWaker
    @usableFromInline let bit: UInt64
    @usableFromInline let capacity: Int

    init(waker: EventLoopWaker, bit: UInt64, capacity: Int) {
        self.waker = waker
        self.bit = bit
        self.capacity = capacity
    }

    /// Returns false if the queue is closed or full.
    @inlinable
    func enqueue(_ message: Message) -> Bool {
        state.withLock { (state) in
            guard state.isOpen, state.messages.count < capacity else { return false }
            state.messages.append(message)
            return true
        }
    }

    /// Wakes the event loop to check for messages.
    @usableFromInline func wake() { waker.signal(bit) }

    /// Swaps the waiting messages with the empty array `batch`.
    @inlinable
    func drain(into batch: inout [Message]) {
        state.withLock { swap(&$0.messages, &batch) }
    }

    func close() {
        // The messages are released outside the lock, because a deinitializer may run any code.
        let dropped = state.withLock { (state) -> [Message] in
            state.isOpen = false
            defer { state.messages = [] }
            return state.messages
        }
        _ = dropped
    }
}

/// The receiving side of the mailbox with which an event loop was started. Messages wait until it is opened.
public struct Inbox<Message: Sendable> {
    @usableFromInline let eventLoop: EventLoop
    @usableFromInline let queue: MailboxQueue<Message>

    /// The sending side.
    public var mailbox: Mailbox<Message> { Mailbox(queue: queue) }

    /// Has `receive` get each message from now on, and before them those that wait. To be called once, on the event loop.
    @inlinable
    public func open(_ receive: @escaping (Message) -> Void) {
        eventLoop.attach(queue, receive)
        queue.wake()
    }
}

/// The receiving side, as the event loop sees it.
struct MailboxReceiver {
    let bit: UInt64
    let drain: () -> Void
    let close: () -> Void
}

extension EventLoop {
    /// A mailbox of this event loop: `receive` runs on the event loop for each message, in the input phase of a tick. It holds at
    /// most `capacity` messages that the event loop has not taken yet.
    @inlinable
    public func makeMailbox<Message: Sendable>(
        of _: Message.Type = Message.self, capacity: Int = 1 << 20, _ receive: @escaping (Message) -> Void
    ) -> Mailbox<Message> {
        let queue: MailboxQueue<Message> = makeQueue(capacity: capacity)
        attach(queue, receive)
        return Mailbox(queue: queue)
    }

    @usableFromInline
    func makeQueue<Message>(capacity: Int) -> MailboxQueue<Message> {
        MailboxQueue(
            waker: waker, bit: 1 << UInt64(min(mailboxes.count, EventLoopWaker.lastMailboxBit)), capacity: capacity)
    }

    @usableFromInline
    func add<Message>(_ queue: MailboxQueue<Message>, drain: @escaping () -> Void) {
        mailboxes.append(MailboxReceiver(bit: queue.bit, drain: drain, close: { queue.close() }))
    }

    @usableFromInline
    func countMessages(_ count: Int) { statistics.messagesReceived += count }

    @usableFromInline
    func isTimeSliceOver(since start: MonotonicTime) -> Bool {
        !isStopping && .current() >= start + EventLoop.timeSlice
    }

    @inlinable
    func attach<Message: Sendable>(_ queue: MailboxQueue<Message>, _ receive: @escaping (Message) -> Void) {
        var batch: [Message] = []
        var next = 0
        /// Returns false if messages of the batch are left for the next tick.
        func deliver() -> Bool {
            let start = batch.count - next > 1 ? MonotonicTime.current() : now
            while next < batch.count {
                next += 1
                receive(batch[next - 1])
                if next < batch.count, isTimeSliceOver(since: start) {
                    queue.wake()
                    return false
                }
            }
            batch.removeAll(keepingCapacity: batch.capacity <= 4_096)
            next = 0
            return true
        }
        add(queue) {
            guard batch.isEmpty || deliver() else { return }
            queue.drain(into: &batch)
            self.countMessages(batch.count)
            _ = deliver()
        }
    }
}
