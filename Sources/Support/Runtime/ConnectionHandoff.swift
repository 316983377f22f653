import Glibc
import Synchronization

/// A connection that was accepted and belongs to no event loop yet. If nobody adopts it, it is closed with the last reference.
public final class ConnectionHandoff: Sendable {
    public let peer: SocketAddress
    private let descriptor: Mutex<Int32?>

    init(descriptor: Int32, peer: SocketAddress) {
        self.descriptor = Mutex(descriptor)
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

    deinit {
        if let descriptor = claim() { Socket.close(descriptor) }
    }

    fileprivate func claim() -> Int32? {
        descriptor.withLock { (descriptor) -> Int32? in
            defer { descriptor = nil }
            return descriptor
        }
    }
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
        guard let descriptor = handoff.claim() else { return }
        do throws(SystemError) {
            admit(try open(descriptor, peer: handoff.peer, options: options), accept)
        } catch {
            Socket.close(descriptor)
            throw error
        }
    }
}
