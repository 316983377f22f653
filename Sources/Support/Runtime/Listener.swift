import Glibc

/// A socket that accepts connections, for this event loop or for others.
public final class Listener {
    enum Use {
        case connections(ConnectionOptions, (Connection) -> (any ConnectionHandler)?)
        case handoffs((ConnectionHandoff) -> Void)
    }

    /// The most connections accepted in one tick, so that a flood does not delay the existing ones.
    private static let burst = 64
    private static let pause = Interval.milliseconds(100)

    /// The address that is listened on, with the port that the kernel chose if it was 0.
    public let localAddress: SocketAddress
    public var localPort: UInt16 { localAddress.port }

    private let eventLoop: EventLoop
    let descriptor: Int32
    /// The gate that knows `descriptor`.
    var gate: ConnectionGate?
    private let use: Use
    private let key: SlotKey
    private var isOpen = true
    private var pauseTimer: DeadlineToken?
    /// Whether the pause was reported, and no connection was accepted since.
    private var isExhausted = false

    fileprivate init(eventLoop: EventLoop, descriptor: Int32, address: SocketAddress, key: SlotKey, use: Use) {
        self.eventLoop = eventLoop
        self.descriptor = descriptor
        self.use = use
        self.key = key
        localAddress = Socket.localAddress(descriptor) ?? address
    }

    /// Stops listening. Connections in the kernel's queue are reset.
    public func close() {
        guard isOpen else { return }
        isOpen = false
        if let pauseTimer { eventLoop.cancel(pauseTimer) }
        pauseTimer = nil
        eventLoop.poll.remove(descriptor)
        eventLoop.slots.remove(key)
        eventLoop.listeners.removeAll { $0 === self }
        gate?.remove(descriptor)
        Socket.closeListening(descriptor)
    }

    func ready() {
        for _ in 0..<Listener.burst where isOpen && pauseTimer == nil {
            let (accepted, peer) = Socket.accept(descriptor)
            if accepted >= 0 {
                handle(accepted, peer)
                continue
            }
            switch errno {
            case EAGAIN: return
            case EINTR, ECONNABORTED, EPROTO, EPERM, ENETDOWN, ENOPROTOOPT, EHOSTDOWN, ENONET, EHOSTUNREACH,
                ENETUNREACH:
                // Only this peer's connection has failed.
                eventLoop.onEvent?(.acceptFailed(localAddress, .last("accept on \(localAddress)")))
            default: pauseAccepting(.last("accept on \(localAddress)"))
            }
        }
    }

    private func handle(_ accepted: Int32, _ peer: SocketAddress?) {
        if isExhausted {
            isExhausted = false
            eventLoop.onEvent?(.acceptingResumed(localAddress))
        }
        eventLoop.statistics.connectionsAccepted += 1
        guard let peer else {
            Socket.close(accepted)
            return
        }
        switch use {
        case .handoffs(let hand): hand(ConnectionHandoff(descriptor: accepted, peer: peer))
        case .connections(let options, let accept):
            do throws(SystemError) {
                eventLoop.admit(try eventLoop.openConnection(accepted, peer: peer, options: options), accept)
            } catch {
                Socket.close(accepted)
                eventLoop.onEvent?(.acceptFailed(localAddress, error))
            }
        }
    }

    /// Without a free descriptor the next connection stays in the kernel's queue, and the socket readable: waiting for it
    /// would spin.
    private func pauseAccepting(_ error: SystemError) {
        eventLoop.poll.change(descriptor, events: 0, key: key)
        pauseTimer = eventLoop.schedule(after: Listener.pause) { [unowned self] in resumeAccepting() }
        guard !isExhausted else { return }
        isExhausted = true
        eventLoop.statistics.acceptPauses += 1
        eventLoop.onEvent?(.acceptingPaused(localAddress, error))
    }

    private func resumeAccepting() {
        guard isOpen, let timer = pauseTimer else { return }
        eventLoop.cancel(timer)
        pauseTimer = nil
        eventLoop.poll.change(descriptor, events: EventPoll.input, key: key)
    }

    /// Starts accepting connections.
    fileprivate func startAccepting() {
        guard isOpen, pauseTimer == nil else { return }
        eventLoop.poll.change(descriptor, events: EventPoll.input, key: key)
    }

    /// A connection of this event loop has been closed.
    func descriptorWasFreed() { resumeAccepting() }
}

extension EventLoop {
    /// Listens on the address. For each new connection, `accept` returns its handler, or nil to close it.
    /// - Parameter isAccepting: false to let them wait until `startAccepting`.
    /// - Throws: what the kernel said, with the address.
    @discardableResult
    public func listen(
        on address: SocketAddress, options: ConnectionOptions = ConnectionOptions(), backlog: Int32 = 1_024,
        isAccepting: Bool = true, accept: @escaping (Connection) -> (any ConnectionHandler)?
    ) throws(SystemError) -> Listener {
        try listen(on: address, backlog, isAccepting, .connections(options, accept))
    }

    /// Listens on the address, and passes each accepted socket to `hand`, which may post it to another event loop.
    ///
    /// - Throws: if the address cannot be bound or listened on.
    @discardableResult
    public func listen(
        on address: SocketAddress, backlog: Int32 = 1_024, isAccepting: Bool = true,
        handoff hand: @escaping (ConnectionHandoff) -> Void
    ) throws(SystemError) -> Listener {
        try listen(on: address, backlog, isAccepting, .handoffs(hand))
    }

    private func listen(
        on address: SocketAddress, _ backlog: Int32, _ isAccepting: Bool, _ use: Listener.Use
    ) throws(SystemError) -> Listener {
        let descriptor = try Socket.listen(on: address, backlog: backlog)
        let key = slots.insert(.nothing)
        let listener = Listener(eventLoop: self, descriptor: descriptor, address: address, key: key, use: use)
        do throws(SystemError) {
            try poll.add(descriptor, events: isAccepting ? EventPoll.input : 0, key: key)
        } catch {
            slots.remove(key)
            Socket.close(descriptor)
            throw error
        }
        slots.replace(key, with: .listener(listener))
        listeners.append(listener)
        return listener
    }

    /// Starts accepting on all listeners, including those opened with `isAccepting: false`.
    public func startAccepting() {
        for listener in listeners { listener.startAccepting() }
    }

    /// The result of listening on all addresses of a host.
    public struct HostListeners {
        /// One for each address that could be bound, all with the same port.
        public var listeners: [Listener] = []
        /// The addresses that could not be bound while another could.
        public var failures: [SystemError] = []
    }

    /// Listens on all the addresses that a host name has, on one port; with port 0 the kernel chooses a port that all of
    /// them have free.
    /// - Throws: the first failure when no address could be bound, or the port of one is somebody else's.
    public func listen(
        onAll addresses: [SocketAddress], listen: (SocketAddress) throws(SystemError) -> Listener
    ) throws(SystemError) -> HostListeners {
        let outcome = try BoundAddresses<Listener>(
            addresses, port: \.localPort, close: { $0.close() }, bind: listen)
        return HostListeners(listeners: outcome.bound, failures: outcome.failures)
    }
}
