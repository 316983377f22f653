import CMartletLinux
import Glibc

/// Stands for the epoll instance of a simulated event loop.
final class SimulatedPoll {
    private struct Watch {
        let descriptor: Int32
        let socket: SimulatedNetwork.Socket
        var events: UInt32
        let key: SlotKey

        var isOpen: Bool { socket.polled.isOpen }
    }

    private let network: SimulatedNetwork
    private let waker: EventLoopWaker
    private var watches: [Watch] = []
    /// Whether the events of a socket may have changed since the last poll.
    var hasChanged = true {
        didSet { if hasChanged { waker.activity?.raise() } }
    }

    init(_ network: SimulatedNetwork, _ waker: EventLoopWaker) {
        self.network = network
        self.waker = waker
    }

    func add(_ descriptor: Int32, _ events: UInt32, _ key: SlotKey) {
        guard let socket = network.socket(descriptor) else {
            preconditionFailure("a simulated loop waits for a real descriptor")
        }
        socket.polled.poll = self
        socket.polled.mayHaveEvents = true
        watches.append(Watch(descriptor: descriptor, socket: socket, events: events, key: key))
    }

    func change(_ descriptor: Int32, _ events: UInt32, _ key: SlotKey) {
        guard let index = watches.firstIndex(where: { $0.key == key }) else {
            preconditionFailure("a poll does not know a descriptor that is registered")
        }
        watches[index].events = events
        watches[index].socket.polled.mayHaveEvents = true
    }

    func remove(_ descriptor: Int32) { watches.removeAll { $0.descriptor == descriptor } }

    var hasEvents: Bool { watches.contains { events(of: $0) != 0 } }

    private func events(of watch: Watch) -> UInt32 {
        let socket = watch.socket
        let polled = socket.polled
        guard polled.mayHaveEvents, polled.isOpen else { return 0 }
        let events = network.events(of: socket) & (watch.events | EventPoll.trouble)
        polled.mayHaveEvents = events != 0
        return events
    }

    /// Writes all events to `buffer`, starting with one that the seed chooses.
    func collect(into buffer: UnsafeMutablePointer<epoll_event>) -> Int {
        // As in the kernel, a descriptor that is closed is forgotten.
        watches.removeAll { !$0.isOpen }
        guard !watches.isEmpty else { return 0 }
        let first = network.choice(among: watches.count)
        var count: Int32 = 0
        for index in watches.indices where count < EventPoll.capacity {
            let watch = watches[(first + index) % watches.count]
            let events = events(of: watch)
            guard events != 0 else { continue }
            martlet_set_epoll_event(buffer, count, events, watch.key.bits)
            count += 1
        }
        return Int(count)
    }
}
