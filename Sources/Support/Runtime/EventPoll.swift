import CMartletLinux
import Glibc

/// An epoll instance and the events of its last wait. In a simulation `SimulatedPoll` replaces the kernel.
struct EventPoll {
    static let input = EPOLLIN.rawValue
    static let output = EPOLLOUT.rawValue
    static let hangUp = EPOLLHUP.rawValue
    static let edgeTriggered = EPOLLET.rawValue
    /// Always reported.
    static let trouble = EPOLLERR.rawValue | hangUp

    static let capacity: Int32 = 256

    let descriptor: Int32
    private let events: UnsafeMutablePointer<epoll_event>
    private let simulated: SimulatedPoll?

    /// Creates the epoll instance. May be called on any thread.
    static func open() throws(SystemError) -> Int32 {
        let descriptor = epoll_create1(Int32(EPOLL_CLOEXEC))
        guard descriptor >= 0 else { throw .last("epoll_create1") }
        return descriptor
    }

    init(owning descriptor: Int32) { self.init(descriptor, nil) }

    init(_ simulated: SimulatedPoll) { self.init(-1, simulated) }

    private init(_ descriptor: Int32, _ simulated: SimulatedPoll?) {
        guard let buffer = martlet_epoll_events(EventPoll.capacity) else {
            preconditionFailure("no memory for the events of a poll")
        }
        self.descriptor = descriptor
        self.simulated = simulated
        events = buffer
    }

    func close() {
        if simulated == nil { Glibc.close(descriptor) }
        free(events)
    }

    func add(_ target: Int32, events: UInt32, key: SlotKey) throws(SystemError) {
        if let simulated { return simulated.add(target, events, key) }
        guard martlet_epoll_control(descriptor, EPOLL_CTL_ADD, target, events, key.bits) == 0 else {
            throw .last("epoll_ctl add")
        }
    }

    func change(_ target: Int32, events: UInt32, key: SlotKey) {
        if let simulated { return simulated.change(target, events, key) }
        let result = martlet_epoll_control(descriptor, EPOLL_CTL_MOD, target, events, key.bits)
        precondition(result == 0, "epoll does not know a descriptor that is registered")
    }

    func remove(_ target: Int32) {
        if let simulated { return simulated.remove(target) }
        _ = martlet_epoll_control(descriptor, EPOLL_CTL_DEL, target, 0, 0)
    }

    /// Waits for events, at most `milliseconds` (-1: without limit); their number. In a simulation nothing waits here.
    func wait(milliseconds: Int32) -> Int {
        if let simulated { return simulated.collect(into: events) }
        let count = epoll_wait(descriptor, events, EventPoll.capacity, milliseconds)
        precondition(count >= 0 || errno == EINTR, "epoll_wait failed")
        return max(0, Int(count))
    }

    subscript(index: Int) -> (key: SlotKey, events: UInt32) {
        let eventIndex = Int32(truncatingIfNeeded: index)
        return (
            SlotKey(bits: martlet_epoll_event_data(events, eventIndex)), martlet_epoll_event_flags(events, eventIndex)
        )
    }
}

/// Identifies the target of an event: a slot in the event loop's table, and the slot's generation.
struct SlotKey: Hashable {
    var index: UInt32
    var generation: UInt32

    init(index: UInt32, generation: UInt32) {
        self.index = index
        self.generation = generation
    }

    init(bits: UInt64) {
        self.init(index: UInt32(truncatingIfNeeded: bits), generation: UInt32(truncatingIfNeeded: bits >> 32))
    }

    var bits: UInt64 { UInt64(generation) << 32 | UInt64(index) }
}
