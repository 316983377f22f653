import Synchronization

/// Lets any thread end the connections of a server, and refuse new ones, even while the event loops that own them hang.
///
/// The gate shuts sockets down, but leaves it to their owners to close them. An owner removes its descriptor here before it
/// closes it, under the same lock. Otherwise:
///
/// 1. The gate reads descriptor 7 from its set.
/// 2. The owner closes 7, and the kernel gives that number to a connection to etcd.
/// 3. The gate shuts that one down.
public final class ConnectionGate: Sendable {
    private struct State {
        var connections: Set<Int32> = []
        var listeners: Set<Int32> = []
        /// The calls of `close` that no `reopen` has followed yet.
        var closures = 0
    }

    /// The most connections that one call of `refuseWaiting` takes from a listener.
    private static let mostRefusals = 1_024

    private let state = Mutex(State())

    /// Creates an open gate.
    public init() {}

    public var isOpen: Bool { state.withLock { $0.closures == 0 } }

    /// Ends all connections. No new one is admitted until `reopen` was called as often as this.
    public func close() {
        state.withLock { state in
            state.closures += 1
            // In order, so that a simulation is reproducible.
            for descriptor in state.connections.sorted() { Socket.shutDown(descriptor) }
        }
    }

    /// Takes back one call of `close`.
    public func reopen() {
        state.withLock { state in
            precondition(state.closures > 0, "a gate is reopened once for each time that it was closed")
            state.closures -= 1
        }
    }

    /// Closes the connections that wait to be accepted, if the gate is closed. The listeners stay open, so that no peer takes
    /// the process for dead.
    public func refuseWaiting() {
        state.withLock { state in
            guard state.closures > 0 else { return }
            for listener in state.listeners.sorted() { ConnectionGate.refuseWaiting(on: listener) }
        }
    }

    private static func refuseWaiting(on listener: Int32) {
        for _ in 0..<mostRefusals {
            let accepted = Socket.accept(listener).descriptor
            guard accepted >= 0 else { return }
            Socket.close(accepted)
        }
    }

    /// Makes a listener known to `refuseWaiting`, until it is closed.
    public func add(_ listener: Listener) {
        listener.gate = self
        state.withLock { _ = $0.listeners.insert(listener.descriptor) }
    }

    /// Makes a new connection known to `close`. Returns false if the gate is closed: the connection must not be served then.
    public func admit(_ connection: Connection) -> Bool {
        connection.gate = self
        return admit(descriptor: connection.descriptor)
    }

    /// The same for a connection that no event loop has adopted yet. It may be sent to one that hangs.
    public func admit(_ handoff: ConnectionHandoff) -> Bool { handoff.pass(self) }

    func admit(descriptor: Int32) -> Bool {
        state.withLock { state in
            guard state.closures == 0 else { return false }
            state.connections.insert(descriptor)
            return true
        }
    }

    /// To be called before the descriptor of a connection or a listener is closed.
    func remove(_ descriptor: Int32) {
        state.withLock { state in
            state.connections.remove(descriptor)
            state.listeners.remove(descriptor)
        }
    }
}
