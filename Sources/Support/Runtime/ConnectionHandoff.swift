import Glibc
import Synchronization

/// A connection that belongs to no event loop: it was just accepted, or detached. If nobody adopts it, it is closed with the last
/// reference.
public final class ConnectionHandoff: Sendable {
    /// What a detached connection takes with it.
    ///
    /// `@unchecked Sendable` is sound because the detached connection is closed, and so does not call its secure layer any more.
    /// The mutex orders its last call before the first one on the next event loop.
    fileprivate struct Detached: @unchecked Sendable {
        let transport: Transport
        let undeliveredBytes: [UInt8]
    }

    fileprivate struct OwnedSocket {
        let descriptor: Int32
        /// The gate that knows the descriptor.
        var gate: ConnectionGate?
        /// nil for a new connection.
        var detached: Detached?

        func close() {
            gate?.remove(descriptor)
            Socket.close(descriptor)
        }
    }

    public let peer: SocketAddress
    private let socket: Mutex<OwnedSocket?>

    fileprivate init(_ socket: OwnedSocket, peer: SocketAddress) {
        self.socket = Mutex(socket)
        self.peer = peer
    }

    convenience init(descriptor: Int32, peer: SocketAddress) {
        self.init(OwnedSocket(descriptor: descriptor), peer: peer)
    }

    /// The two ends of a connection within this process. Both claim `peer` as the address of the other.
    ///
    /// - Throws: if the process has no descriptors left.
    public static func pair(peer: SocketAddress) throws(SystemError) -> (ConnectionHandoff, ConnectionHandoff) {
        var ends: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, type, 0, &ends) == 0 else { throw SystemError("socketpair", code: errno) }
        return (ConnectionHandoff(descriptor: ends[0], peer: peer), ConnectionHandoff(descriptor: ends[1], peer: peer))
    }

    deinit { claim()?.close() }

    /// Returns whether the gate admits the connection.
    func pass(_ gate: ConnectionGate) -> Bool {
        socket.withLock { socket in
            guard let descriptor = socket?.descriptor else { return false }
            socket?.gate = gate
            return gate.admit(descriptor: descriptor)
        }
    }

    fileprivate func claim() -> OwnedSocket? { socket.withLock { $0.take() } }
}

extension Connection {
    /// Whether the connection is open, has sent all output, and is not in the middle of receiving a frame.
    public var isDetachable: Bool { state == .open && output.isEmpty && !input.isInsideFrame }

    /// Takes the connection out of its event loop, so that another can adopt it. The peer notices nothing: the secure layer goes
    /// on, and a frame that is held is delivered there. The handler is notified at once, with `CloseReason.detached`, and so must
    /// not call this itself.
    ///
    /// - Returns: nil unless `isDetachable`.
    public func detach() -> ConnectionHandoff? {
        precondition(!input.isDelivering, "a connection is detached between two frames")
        guard isDetachable else { return nil }
        let detached = ConnectionHandoff.Detached(transport: transport, undeliveredBytes: undeliveredBytes)
        state = .closed
        closeReason = .detached
        eventLoop.poll.remove(descriptor)
        release()
        let socket = ConnectionHandoff.OwnedSocket(descriptor: descriptor, gate: gate, detached: detached)
        return ConnectionHandoff(socket, peer: peer)
    }
}

extension EventLoop {
    /// Takes over a connection that another event loop has accepted or detached. `accept` returns its handler, or nil to close
    /// it. Does nothing if the connection was adopted before.
    ///
    /// - Throws: if epoll rejects the socket.
    public func adopt(
        _ handoff: ConnectionHandoff, options: ConnectionOptions = ConnectionOptions(),
        accept: (Connection) -> (any ConnectionHandler)?
    ) throws(SystemError) {
        guard let socket = handoff.claim() else { return }
        let connection: Connection
        do throws(SystemError) {
            if let transport = socket.detached?.transport {
                connection = try registerConnection(
                    socket.descriptor, peer: handoff.peer, options: options, transport: transport)
            } else {
                connection = try openConnection(socket.descriptor, peer: handoff.peer, options: options)
            }
        } catch {
            socket.close()
            throw error
        }
        connection.gate = socket.gate
        admit(connection, accept)
        if let detached = socket.detached { connection.continueInput(with: detached.undeliveredBytes) }
    }
}
