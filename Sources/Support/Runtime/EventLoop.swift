import CMartletLinux
import Glibc
import MartletBytes
import MartletCollections

/// Sizes of an event loop.
public struct EventLoopOptions: Sendable {
    /// The size of the memory into which small frames are read. It is reused in every tick.
    public var scratchBytes = 4 << 20
    /// Buffers for large frames that are kept for reuse, while less than half of `memory` is used.
    public var keptInputBytes = 64 << 20
    /// What the connections of this and other event loops may own together.
    public var memory = MemoryBudget(limit: 512 << 20)
    /// Runs during each tick, so that other threads can notice an event loop that is blocked.
    public var tickStopwatch: Stopwatch?
    /// Lets the event loop share threads with others. With nil it has a thread to itself.
    public var groupMember: EventLoopGroup.Member?

    public init() {}
}

/// An event that the owner of the event loop may want to log.
public enum EventLoopEvent: Sendable {
    /// No descriptors are left: the listener stops accepting until a connection is closed, or for a short time.
    case acceptingPaused(SocketAddress, SystemError)
    case acceptingResumed(SocketAddress)
    /// Accepting one connection failed; the listener continues.
    case acceptFailed(SocketAddress, SystemError)
}

/// An epoll instance and the objects that belong to it, run by one thread at a time.
///
/// A tick is: wait for events; handle all input (mailboxes, sockets, deadlines, what was put off); run the end-of-tick
/// participants; put output on the sockets; let go of closed connections. An event loop is not Sendable: code that does not
/// run on it cannot have it, and posts to its mailboxes instead.
public final class EventLoop {
    /// For how long one source of work is served in a tick: the frames of a connection, or the messages of a mailbox. The
    /// rest waits for the next tick.
    public static let timeSlice = Interval.milliseconds(10)

    public let name: String
    public let options: EventLoopOptions
    /// The time at the start of this tick.
    public private(set) var now: MonotonicTime
    public internal(set) var statistics = EventLoopStatistics()
    /// Receives the events of the event loop itself.
    public var onEvent: ((EventLoopEvent) -> Void)?

    let waker: EventLoopWaker
    let poll: EventPoll
    var slots = SlotTable()
    private let origin: MonotonicTime
    private var wheel = DeadlineWheel()
    private var readingOfTick: ClockReading?
    private var isTickRequested = false
    private var isEndOfTickRequested = false
    private(set) var isStopping = false
    /// When the next tick has something to do without an event or a message. It may be too early.
    private(set) var due: MonotonicTime

    // Threads
    /// nil in a simulation, while the event loop is built, and on its way to another thread.
    unowned var thread: EventLoopThread?
    /// For a guest: the event loop whose poll watches this one's.
    var hosting: (host: EventLoop, key: SlotKey)?
    var hasEventsAsGuest = false
    var groupIndex: Int { options.groupMember?.index ?? 0 }

    var mailboxes: [MailboxReceiver] = []
    private var participants: [() -> Void] = []
    private var soon: [() -> Void] = []
    private var endings: [() -> Void] = []
    var turns = WaitingTurns()
    var nextJob: UInt64 = 0
    var waitingJobs: [UInt64: () -> Void] = [:]
    private(set) lazy var jobCompletions: Mailbox<UInt64> = makeMailbox(capacity: .max) { [unowned self] token in
        waitingJobs.removeValue(forKey: token)?()
    }

    // Connections
    var nextConnection: UInt64 = 0
    var connections: [ConnectionID: Connection] = [:]
    var listeners: [Listener] = []
    /// Connections with pending output or a changed interest set, which are flushed at the end of the tick.
    var dirty: [Connection] = []
    /// Connections whose input goes on in the next tick without an event.
    var resumed: [Connection] = []
    var closing: [Connection] = []
    var draining: Drain?
    var hasDrained = false

    // Memory
    var memory: MemoryBudget { options.memory }

    /// Charges the memory budget for bytes that are kept for peers outside their connections; negative to release them.
    public func chargeMemory(_ bytes: Int) { memory.chargeInput(bytes) }

    var scratch: Scratch
    var inputBuffers: InputBufferPool
    /// Input buffers whose frames are valid until the tick ends.
    private var retired: [InputBuffer] = []
    private var keptTimer: DeadlineToken?
    private static let keptBufferInterval = Interval.seconds(2)
    private(set) var outputBuffers: [OutputBuffer] = []
    private(set) var discarded: OutputBuffer?
    /// Connections that are not read from because the budget is used up.
    var starved: [Connection] = []
    var starvationTimer: DeadlineToken?
    var overdraft: ConnectionID?
    private(set) lazy var outputMemoryQueue = OutputMemoryQueue(of: self)
    private(set) lazy var reclaimer = MemoryReclaimer(of: self)
    /// Storage for the vectors of one read or write.
    let pieces: UnsafeMutablePointer<iovec>

    init(name: String, options: EventLoopOptions, waker: EventLoopWaker, poll: EventPoll) {
        self.name = name
        self.options = options
        self.waker = waker
        self.poll = poll
        now = .current()
        // With whole milliseconds, the deadlines of event loops on one thread pass together.
        origin = now.startOfMillisecond
        due = now
        jumpDetector = ClockJumpDetector(wall: WallTime.current(), monotonic: now)
        scratch = Scratch(capacity: options.scratchBytes)
        inputBuffers = InputBufferPool(keeping: options.keptInputBytes)
        pieces = .allocate(capacity: 64)
    }

    // MARK: - Time

    /// A loop that starts late takes over that of a running loop, so that it knows of earlier jumps.
    public var jumpDetector: ClockJumpDetector
    /// Set on each loop of a broker.
    public var referenceClock: ReferenceClock?

    /// The wall clock, read at most once a tick.
    public var clockReading: ClockReading {
        if let readingOfTick { return readingOfTick }
        let system = WallTime.current()
        let jump = jumpDetector.jump(wall: system, monotonic: now)
        // In this order, a doubt that has just ended comes with the times that have ended it.
        let unconfirmedLead = referenceClock?.unconfirmedLead(of: system, at: now) ?? .zero
        let skew = referenceClock?.skew(of: system, at: now)
        let reading = ClockReading(system: system, jump: jump, skew: skew, unconfirmedLead: unconfirmedLead)
        readingOfTick = reading
        return reading
    }

    /// The time for deciding what is old enough to be deleted: see `ClockReading`.
    public var expiryTime: WallTime { clockReading.earliest }

    /// The time for tokens, signatures and due times, which are compared with the clocks of other programs.
    /// A correction of the clock counts here at once.
    public var systemTime: WallTime { clockReading.system }

    /// The time for everything else.
    public var wallTime: WallTime { clockReading.latest }

    /// Runs `action` in the input phase of the first tick after `moment`, to the millisecond. Deadlines run in order of
    /// their time; those of the same millisecond in the order in which they were set.
    @discardableResult
    public func schedule(at moment: MonotonicTime, _ action: @escaping () -> Void) -> DeadlineToken {
        wheel.schedule(at: (moment - origin).millisecondsRoundedUp, action)
    }

    @discardableResult
    public func schedule(after wait: Interval, _ action: @escaping () -> Void) -> DeadlineToken {
        schedule(at: now + wait, action)
    }

    /// Cancels a deadline. Does nothing if it has fired or was cancelled.
    public func cancel(_ token: DeadlineToken) { wheel.cancel(token) }

    // MARK: - Ticks

    /// Runs `action` at the end of every tick, after all input was handled and before output leaves. Participants run in
    /// the order in which they were added, as long as the event loop does.
    public func onEndOfTick(_ action: @escaping () -> Void) { participants.append(action) }

    /// Makes sure that another tick follows this one without waiting.
    public func requestTick() { isTickRequested = true }

    /// Makes sure that the end-of-tick participants run without waiting. Unlike `requestTick`, it costs no further tick if they
    /// have not begun in this one.
    public func requestEndOfTick() { isEndOfTickRequested = true }

    /// Runs `action` in the input phase of the next tick, which follows without waiting; or of this tick, if its
    /// deferred actions have not run yet.
    public func perform(_ action: @escaping () -> Void) { soon.append(action) }

    /// Runs `action` when the event loop ends, while its descriptors are still watched.
    public func onEnd(_ action: @escaping () -> Void) { endings.append(action) }

    /// Ends the loop after this tick. Connections are closed as they are; see `drain` for an orderly end.
    public func stop() { isStopping = true }

    /// Runs a tick.
    ///
    /// - Parameter eventCount: the number of events that `poll` has just found.
    /// - Returns: when it has ended.
    @discardableResult
    func tick(at start: MonotonicTime, eventCount: Int) -> MonotonicTime {
        now = start
        options.tickStopwatch?.start(at: now)
        readingOfTick = nil
        isTickRequested = false
        statistics.ticks += 1
        if waker.isSignalled { receiveMessages() }
        serveWaitingConnections()
        for index in 0..<eventCount { dispatch(poll[index]) }
        runDeadlines()
        runWaitingWork()
        continueInput()
        runSoon()
        thread?.wakeReceiversIfDue()
        // Requests so far are served now. One that a participant makes needs another tick.
        isEndOfTickRequested = false
        for participant in participants { participant() }
        thread?.wakeReceiversIfDue()
        settle()
        releaseClosed()
        freeTickMemory()
        options.tickStopwatch?.stop()
        due = isBusy ? now : moment(of: wheel.nextDue)
        let finished = MonotonicTime.current()
        statistics.busyNanoseconds &+= (finished - now).nanoseconds
        return finished
    }

    /// Whether the next tick has something to do without an event.
    private var isBusy: Bool {
        if isTickRequested || isEndOfTickRequested || isStopping { return true }
        return !soon.isEmpty || !dirty.isEmpty || !resumed.isEmpty || !closing.isEmpty || !turns.isEmpty
    }

    /// For a simulation: when the next tick has something to do, if no event comes before.
    var nextTick: MonotonicTime { isBusy ? now : moment(of: wheel.firstDeadline) }

    /// Converts a time of the wheel; nil stands for never.
    private func moment(of milliseconds: Int64?) -> MonotonicTime {
        milliseconds.map { origin + .milliseconds($0) } ?? .distantFuture
    }

    private func dispatch(_ event: (key: SlotKey, events: UInt32)) {
        switch slots[event.key] {
        case .connection(let connection):
            if event.events & EventPoll.input != 0 { postponeIfLate(connection) }
            connection.ready(event.events)
        case .guest(let guest): guest.hasEventsAsGuest = true
        case .listener(let listener): listener.ready()
        case .attempt(let attempt): attempt.ready()
        case .signals(let watch): watch.ready()
        case .descriptor(let watch): watch.ready(event.events)
        case .waker, .nothing: break
        }
    }

    private func receiveMessages() {
        let bits = waker.drain()
        if bits & EventLoopWaker.stopBit != 0 { isStopping = true }
        // By index, because handling a message may add a mailbox.
        var index = 0
        while index < mailboxes.count {
            if bits & mailboxes[index].bit != 0 { mailboxes[index].drain() }
            index += 1
        }
    }

    private func runDeadlines() {
        let elapsed = (now - origin).milliseconds
        while let action = wheel.popDue(at: elapsed) { action() }
    }

    private func continueInput() {
        guard !resumed.isEmpty else { return }
        let batch = resumed
        resumed.clear()
        for connection in batch {
            postponeIfLate(connection)
            connection.continueInput()
        }
    }

    private func runSoon() {
        guard !soon.isEmpty else { return }
        let batch = soon
        soon.removeAll(keepingCapacity: true)
        for action in batch { action() }
    }

    private func settle() {
        var index = 0
        while index < dirty.count {
            dirty[index].settle()
            index += 1
        }
        dirty.clear()
        if !starved.isEmpty { feedStarved() }
    }

    private func freeTickMemory() {
        scratch.reset()
        if discarded?.isSmall == false { discarded = nil }
        guard !retired.isEmpty else { return }
        for buffer in retired { recycle(buffer) }
        retired.clear()
    }

    /// Takes back an input buffer to which nothing refers any more.
    func recycle(_ buffer: InputBuffer) {
        inputBuffers.recycle(buffer)
        // Kept buffers are not charged to the budget, and every event loop has some.
        if memory.isHalfUsed { inputBuffers.removeAll() }
        watchKeptBuffers()
    }

    /// Periodically releases cached buffers that were not used, as long as there are any.
    private func watchKeptBuffers() {
        guard keptTimer == nil, inputBuffers.keptBytes > 0 else { return }
        keptTimer = schedule(after: EventLoop.keptBufferInterval) { [unowned self] in
            keptTimer = nil
            inputBuffers.releaseUnused()
            watchKeptBuffers()
        }
    }

    func end() {
        settle()
        for ending in endings { ending() }
        for mailbox in mailboxes { mailbox.close() }
        for listener in listeners { listener.close() }
        for target in slots.targets {
            switch target {
            case .connection(let connection): connection.shut(.shardEnded)
            case .attempt(let attempt): attempt.cancel()
            case .signals(let watch): watch.close()
            case .listener, .waker, .guest, .descriptor, .nothing: break
            }
        }
        while !closing.isEmpty { releaseClosed() }
        freeTickMemory()
        inputBuffers.removeAll()
        scratch.deallocate()
        pieces.deallocate()
        poll.close()
        // Breaks the reference cycles between the event loop and its closures.
        wheel.removeAll()
        mailboxes = []
        participants = []
        soon = []
        endings = []
        turns = WaitingTurns()
        waitingJobs = [:]
        onEvent = nil
        dirty = []
        resumed = []
        starved = []
        draining = nil
    }

    // MARK: - Memory of a tick

    /// Gives an input buffer back when the tick ends.
    func retire(_ buffer: InputBuffer) { retired.append(buffer) }

    /// Frees the buffers for large frames that are kept for reuse.
    public func releaseInputBuffers() { inputBuffers.removeAll() }

    /// Frees the output buffers that are kept for reuse.
    public func releaseOutputBuffers() { outputBuffers = [] }

    func acquireOutputBuffer() -> OutputBuffer { outputBuffers.popLast() ?? OutputBuffer() }

    func giveOutputBuffer(_ buffer: OutputBuffer) {
        if buffer.isSmall, outputBuffers.count < 64 { outputBuffers.append(buffer) }
    }

    /// A buffer for output that is discarded.
    func discardedOutput() -> OutputBuffer {
        let buffer = discarded ?? OutputBuffer()
        discarded = buffer
        buffer.writer.truncate(to: 0)
        return buffer
    }
}
