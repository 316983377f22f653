extension EventLoop {
    /// Posts a message as `Mailbox.post` does, but wakes the receiver's thread only when this thread has finished its present work.
    /// The receiver then finds all messages at once. Otherwise it might wake up for the first, and go back to sleep before the second.
    ///
    /// For an event loop that has a thread to itself, that is the end of the tick's input or of its end-of-tick work. For one that shares
    /// its thread, it is the end of the round.
    @inlinable
    public func post<Message>(_ message: Message, to mailbox: Mailbox<Message>) {
        let queue = mailbox.queue
        if queue.enqueue(message) { signalLater(queue.waker, bit: queue.bit) }
    }

    @usableFromInline
    func signalLater(_ receiver: EventLoopWaker, bit: UInt64) {
        guard let receiverThread = receiver.mark(bit) else { return }
        guard let thread else {
            receiverThread.wake()
            return
        }
        thread.wakeLater(receiverThread)
    }

    /// Wakes the receivers of `post(_:to:)` at once. Call it before work that may take long.
    public func wakeReceivers() { thread?.wakeReceivers() }

    /// Whether other event loops on this thread have input, which they handle before this one's next tick. Work that gains from their
    /// messages can be left to that tick. It is always false for an event loop that has a thread to itself.
    public var shouldYield: Bool { thread?.hasOthersWithInput(besides: self) ?? false }

    // MARK: For the thread

    /// Whether messages wait, or the sockets of a guest have events.
    var hasInput: Bool { hasEventsAsGuest || waker.isSignalled }

    /// Polls the sockets without waiting. Returns the number of events.
    func collectEvents() -> Int {
        hasEventsAsGuest = false
        return poll.wait(milliseconds: 0)
    }

    /// Lets the waker of the event loop's own thread end a wait.
    func watch(_ threadWaker: ThreadWaker) {
        let key = slots.insert(.waker)
        do {
            try poll.add(threadWaker.descriptor, events: EventPoll.input | EventPoll.edgeTriggered, key: key)
        } catch {
            preconditionFailure("a new poll refused the event loop's own eventfd: \(error)")
        }
    }

    /// Begins to run on a thread.
    func join(_ thread: EventLoopThread, index: Int) {
        self.thread = thread
        statistics.threadIndex = index
        waker.move(toThread: index)
    }

    /// Begins to run on the thread of another event loop, whose poll watches this one's from now on.
    ///
    /// - Throws: if the kernel has no memory for that.
    func join(_ thread: EventLoopThread, index: Int, asGuestOf host: EventLoop) throws(SystemError) {
        let key = host.slots.insert(.guest(self))
        do {
            try host.poll.add(poll.descriptor, events: EventPoll.input, key: key)
        } catch {
            host.slots.remove(key)
            throw error
        }
        hosting = (host, key)
        join(thread, index: index)
    }

    /// Called on the thread that gives up the event loop, between two ticks.
    func leaveThread() {
        thread = nil
        hasEventsAsGuest = false
        guard let (host, key) = hosting.take() else { return }
        host.poll.remove(poll.descriptor)
        host.slots.remove(key)
    }
}
