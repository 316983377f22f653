/// Reports the events of a descriptor that a C library has opened and will close.
public final class DescriptorWatch {
    public struct Events: OptionSet, Sendable {
        public let rawValue: UInt8

        public init(rawValue: UInt8) { self.rawValue = rawValue }

        public static let input = Events(rawValue: 1)
        public static let output = Events(rawValue: 2)
        /// An error or a hang-up. It is always reported.
        public static let trouble = Events(rawValue: 4)
    }

    private let eventLoop: EventLoop
    private let descriptor: Int32
    private let action: (Events) -> Void
    private var key: SlotKey?

    fileprivate init(eventLoop: EventLoop, descriptor: Int32, action: @escaping (Events) -> Void) {
        self.eventLoop = eventLoop
        self.descriptor = descriptor
        self.action = action
    }

    /// Waits for other events from now on.
    public func change(to events: Events) {
        guard let key else { return }
        eventLoop.poll.change(descriptor, events: events.bits, key: key)
    }

    /// Ends the watch. To be called before the descriptor is closed, as its number may be used again.
    public func cancel() {
        guard let key else { return }
        self.key = nil
        eventLoop.poll.remove(descriptor)
        eventLoop.slots.remove(key)
    }

    fileprivate func start(_ events: Events) throws(SystemError) {
        let key = eventLoop.slots.insert(.descriptor(self))
        do throws(SystemError) {
            try eventLoop.poll.add(descriptor, events: events.bits, key: key)
        } catch {
            eventLoop.slots.remove(key)
            throw error
        }
        self.key = key
    }

    func ready(_ bits: UInt32) {
        var events: Events = []
        if bits & EventPoll.input != 0 { events.insert(.input) }
        if bits & EventPoll.output != 0 { events.insert(.output) }
        if bits & EventPoll.trouble != 0 { events.insert(.trouble) }
        action(events)
    }
}

extension DescriptorWatch.Events {
    fileprivate var bits: UInt32 {
        (contains(.input) ? EventPoll.input : 0) | (contains(.output) ? EventPoll.output : 0)
    }
}

extension EventLoop {
    /// Runs `action` in the input phase of each tick in which one of the events has happened on the descriptor.
    ///
    /// - Throws: if epoll rejects the descriptor.
    public func watch(
        _ descriptor: Int32, for events: DescriptorWatch.Events, _ action: @escaping (DescriptorWatch.Events) -> Void
    ) throws(SystemError) -> DescriptorWatch {
        let watch = DescriptorWatch(eventLoop: self, descriptor: descriptor, action: action)
        try watch.start(events)
        return watch
    }
}
