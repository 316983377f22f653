@_exported import MartletClocks

/// What clients need of an event loop. Only the loop's own thread may call it.
///
/// A tick of a loop waits for events, handles them, runs the actions for the end of the tick, and then writes the output.
/// The broker's `EventLoop` does that with Linux's epoll, and `PollEventLoop` with POSIX alone.
public protocol EventLoopProtocol: AnyObject {
    /// The time at the start of this tick.
    var now: MonotonicTime { get }
    var wallTime: WallTime { get }
    /// A number that is different in each tick.
    var tickCount: Int { get }

    /// Runs `action` once, at the earliest after `wait`.
    @discardableResult
    func schedule(after wait: Interval, _ action: @escaping () -> Void) -> DeadlineToken
    /// Does nothing if the action has run or was cancelled.
    func cancel(_ token: DeadlineToken)
    /// Runs `action` soon, but not within this call.
    func perform(_ action: @escaping () -> Void)
    /// Runs `action` at the end of every tick.
    func onEndOfTick(_ action: @escaping () -> Void)
    /// Makes another tick follow this one without waiting.
    func requestTick()
    /// Runs `action` when the loop ends.
    func onEnd(_ action: @escaping () -> Void)

    /// Returns a callback that any thread may call once. `completion` then runs on the loop, unless that has ended.
    func expect<Value: Sendable>(_ completion: @escaping (Value) -> Void) -> @Sendable (Value) -> Void

    /// Runs `action` in each tick in which one of the events has happened on the descriptor.
    ///
    /// - Throws: if the kernel rejects the descriptor.
    func watch(_ descriptor: Int32, for events: DescriptorEvents, _ action: @escaping (DescriptorEvents) -> Void)
        throws(SystemError) -> any DescriptorWatch

    /// Connects to an address. `completion` runs in a later tick, and returns the receiver of the connection's frames, or
    /// nil to close it.
    func openConnection(
        to address: SocketAddress, options: FrameConnectionOptions,
        completion: @escaping (Result<any FrameConnection, SystemError>) -> (any FrameReceiver)?
    ) -> any PendingConnection
}

/// Threads for work that blocks, such as resolving a name.
public protocol JobPool: Sendable {
    /// Runs the job on another thread. Returns false if there is no room for it now.
    func trySubmit(_ job: @escaping @Sendable () -> Void) -> Bool
}

extension EventLoopProtocol {
    /// Runs `job` on the pool, and `completion` here with its result. If the pool has no room, it retries soon.
    public func run<Result: Sendable>(
        on pool: any JobPool, job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void
    ) {
        let reply = expect(completion)
        submit({ reply(job()) }, to: pool)
    }

    private func submit(_ job: @escaping @Sendable () -> Void, to pool: any JobPool) {
        if pool.trySubmit(job) { return }
        schedule(after: .milliseconds(5)) { [unowned self] in submit(job, to: pool) }
    }
}

/// What can happen on a descriptor.
public struct DescriptorEvents: OptionSet, Sendable {
    public let rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static let input = DescriptorEvents(rawValue: 1)
    public static let output = DescriptorEvents(rawValue: 2)
    /// An error or a hang-up. It is always reported.
    public static let trouble = DescriptorEvents(rawValue: 4)
}

/// Reports the events of a descriptor that its caller has opened and will close.
public protocol DescriptorWatch: AnyObject {
    /// Waits for other events from now on.
    func change(to events: DescriptorEvents)
    /// Ends the watch. Call it before the descriptor is closed, since its number may be used again.
    func cancel()
}
