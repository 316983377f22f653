import Glibc
import MartletNetworking

/// An event loop that waits with `poll`. It belongs to the thread that calls `run`.
package final class PollEventLoop: EventLoopProtocol {
    /// The result of work on another thread, for the completion with this number.
    package struct Reply: Sendable {
        fileprivate let number: Int
        fileprivate let value: any Sendable
    }

    private final class Watch: DescriptorWatch {
        let descriptor: Int32
        var events: DescriptorEvents
        /// Nil once the watch is cancelled.
        var action: ((DescriptorEvents) -> Void)?

        init(_ descriptor: Int32, events: DescriptorEvents, action: @escaping (DescriptorEvents) -> Void) {
            self.descriptor = descriptor
            self.events = events
            self.action = action
        }

        func change(to events: DescriptorEvents) { self.events = events }
        func cancel() { action = nil }
    }

    package private(set) var now: MonotonicTime
    package private(set) var tickCount = 0

    /// The connections that are open, or were closed in this tick.
    var connections: [PolledConnection] = []
    private let origin: MonotonicTime
    private let replies: LoopInbox<Reply>
    private var completions: [Int: (any Sendable) -> Void] = [:]
    private var nextCompletion = 0
    private var wheel = DeadlineWheel()
    private var watches: [Watch] = []
    private var polled: [pollfd] = []
    private var deferred: [() -> Void] = []
    private var endOfTick: [() -> Void] = []
    private var endings: [() -> Void] = []
    private var isTickRequested = false
    private var isStopping = false

    /// - Parameter replies: is made by the caller, so that a lack of descriptors is known before a thread starts.
    package init(replies: LoopInbox<Reply>) {
        self.replies = replies
        now = MonotonicTime(nanoseconds: Self.nanoseconds(of: CLOCK_MONOTONIC))
        origin = now
        receive(from: replies) { [unowned self] reply in completions.removeValue(forKey: reply.number)?(reply.value) }
    }

    package var wallTime: WallTime { WallTime(timestamp: Self.nanoseconds(of: CLOCK_REALTIME) / 1_000_000) }

    /// Runs `handler` for each message of the inbox, and closes that when the loop ends.
    package func receive<Message>(from inbox: LoopInbox<Message>, _ handler: @escaping (Message) -> Void) {
        _ = watch(inbox.readable, for: .input) { _ in
            for message in inbox.takeAll() { handler(message) }
        }
        onEnd { inbox.close() }
    }

    /// Runs ticks until `stop`, and then closes all connections.
    package func run() {
        while !isStopping { tick() }
        for action in exchange(&endings, with: []) { action() }
        for connection in exchange(&connections, with: []) {
            connection.close(.shardEnded)
            connection.endTick()
        }
        for watch in exchange(&watches, with: []) { watch.cancel() }
        wheel.removeAll()
        completions = [:]
        deferred = []
        endOfTick = []
    }

    /// Ends the loop after this tick.
    package func stop() { isStopping = true }

    // MARK: EventLoopProtocol

    @discardableResult
    package func schedule(after wait: Interval, _ action: @escaping () -> Void) -> DeadlineToken {
        wheel.schedule(at: (now + wait - origin).millisecondsRoundedUp, action)
    }

    package func cancel(_ token: DeadlineToken) { wheel.cancel(token) }
    package func perform(_ action: @escaping () -> Void) { deferred.append(action) }
    package func onEndOfTick(_ action: @escaping () -> Void) { endOfTick.append(action) }
    package func requestTick() { isTickRequested = true }
    package func onEnd(_ action: @escaping () -> Void) { endings.append(action) }

    package func expect<Value: Sendable>(_ completion: @escaping (Value) -> Void) -> @Sendable (Value) -> Void {
        let number = nextCompletion
        nextCompletion += 1
        completions[number] = { value in
            guard let value = value as? Value else { preconditionFailure("a reply has the type that was expected") }
            completion(value)
        }
        return { [replies] value in replies.post(Reply(number: number, value: value)) }
    }

    package func watch(
        _ descriptor: Int32, for events: DescriptorEvents, _ action: @escaping (DescriptorEvents) -> Void
    ) -> any DescriptorWatch {
        let watch = Watch(descriptor, events: events, action: action)
        watches.append(watch)
        return watch
    }

    package func openConnection(
        to address: SocketAddress, options: FrameConnectionOptions,
        completion: @escaping (Result<any FrameConnection, SystemError>) -> (any FrameReceiver)?
    ) -> any PendingConnection {
        let connection = PolledConnection(to: address, on: self, options: options, completion: completion)
        connections.append(connection)
        return connection
    }

    // MARK: A tick

    private func tick() {
        waitForEvents()
        now = MonotonicTime(nanoseconds: Self.nanoseconds(of: CLOCK_MONOTONIC))
        tickCount += 1
        isTickRequested = false
        // A handler may add watches. They lie behind those that were polled.
        for index in polled.indices where polled[index].revents != 0 {
            watches[index].action?(DescriptorEvents(pollEvents: polled[index].revents))
        }
        while let action = wheel.popDue(at: (now - origin).milliseconds) { action() }
        for action in exchange(&deferred, with: []) { action() }
        for action in endOfTick { action() }
        for connection in connections { connection.endTick() }
        connections.removeAll { $0.hasEnded }
    }

    private func waitForEvents() {
        watches.removeAll { $0.action == nil }
        polled.removeAll(keepingCapacity: true)
        for watch in watches {
            polled.append(pollfd(fd: watch.descriptor, events: watch.events.pollEvents, revents: 0))
        }
        // After an interruption by a signal no descriptor has events, and the tick only looks at the timers.
        poll(&polled, nfds_t(polled.count), timeoutMs)
    }

    /// For `poll`, where -1 waits without a limit.
    private var timeoutMs: Int32 {
        guard !isTickRequested, deferred.isEmpty else { return 0 }
        guard let due = wheel.nextDue else { return -1 }
        let current = MonotonicTime(nanoseconds: Self.nanoseconds(of: CLOCK_MONOTONIC))
        let wait = origin + .milliseconds(due) - current
        return Int32(clamping: max(0, wait.millisecondsRoundedUp))
    }

    private static func nanoseconds(of clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}

extension DescriptorEvents {
    fileprivate init(pollEvents: Int16) {
        self = []
        if Int32(pollEvents) & POLLIN != 0 { insert(.input) }
        if Int32(pollEvents) & POLLOUT != 0 { insert(.output) }
        if Int32(pollEvents) & (POLLERR | POLLHUP | POLLNVAL) != 0 { insert(.trouble) }
    }

    fileprivate var pollEvents: Int16 { Int16((contains(.input) ? POLLIN : 0) | (contains(.output) ? POLLOUT : 0)) }
}
