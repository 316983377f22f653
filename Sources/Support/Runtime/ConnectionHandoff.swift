import Glibc
import Synchronization

/// A connection that was accepted and belongs to no event loop yet. If nobody adopts it, it is closed with the last reference.
public final class ConnectionHandoff: Sendable {
    fileprivate struct OwnedSocket {
        let descriptor: Int32
        /// The gate that knows the descriptor.
        var gate: ConnectionGate?

        func close() {
            gate?.remove(descriptor)
            Socket.close(descriptor)
        }
    }

    public let peer: SocketAddress
    private let socket: Mutex<OwnedSocket?>

    init(descriptor: Int32, peer: SocketAddress) {
        socket = Mutex(OwnedSocket(descriptor: descriptor))
        self.peer = peer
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

extension EventLoop {
    /// Takes over a connection that another event loop accepted. `accept` returns its handler, or nil to close it. Does
    /// nothing if the connection was adopted before.
    ///
    /// - Throws: if epoll rejects the socket.
    public func adopt(
        _ handoff: ConnectionHandoff, options: ConnectionOptions = ConnectionOptions(),
        accept: (Connection) -> (any ConnectionHandler)?
    ) throws(SystemError) {
        guard let socket = handoff.claim() else { return }
        do throws(SystemError) {
            let connection = try open(socket.descriptor, peer: handoff.peer, options: options)
            connection.gate = socket.gate
            admit(connection, accept)
        } catch {
            socket.close()
            throw error
        }
    }
}
