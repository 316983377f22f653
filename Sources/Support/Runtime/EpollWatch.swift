final class EpollWatch: DescriptorWatch {
    private let eventLoop: EventLoop
    private let descriptor: Int32
    private let action: (DescriptorEvents) -> Void
    private var key: SlotKey?

    fileprivate init(eventLoop: EventLoop, descriptor: Int32, action: @escaping (DescriptorEvents) -> Void) {
        self.eventLoop = eventLoop
        self.descriptor = descriptor
        self.action = action
    }

    func change(to events: DescriptorEvents) {
        guard let key else { return }
        eventLoop.poll.change(descriptor, events: events.bits, key: key)
    }

    func cancel() {
        guard let key else { return }
        self.key = nil
        eventLoop.poll.remove(descriptor)
        eventLoop.slots.remove(key)
    }

    fileprivate func start(_ events: DescriptorEvents) throws(SystemError) {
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
        var events: DescriptorEvents = []
        if bits & EventPoll.input != 0 { events.insert(.input) }
        if bits & EventPoll.output != 0 { events.insert(.output) }
        if bits & EventPoll.trouble != 0 { events.insert(.trouble) }
        action(events)
    }
}

extension DescriptorEvents {
    fileprivate var bits: UInt32 {
        (contains(.input) ? EventPoll.input : 0) | (contains(.output) ? EventPoll.output : 0)
    }
}

extension EventLoop {
    /// Runs `action` in the input phase of each tick in which one of the events has happened on the descriptor.
    ///
    /// - Throws: if epoll rejects the descriptor.
    public func watch(
        _ descriptor: Int32, for events: DescriptorEvents, _ action: @escaping (DescriptorEvents) -> Void
    ) throws(SystemError) -> any DescriptorWatch {
        let watch = EpollWatch(eventLoop: self, descriptor: descriptor, action: action)
        try watch.start(events)
        return watch
    }
}
