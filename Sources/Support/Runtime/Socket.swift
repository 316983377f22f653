import CMartletLinux
import Glibc

/// The system calls that create, query and close sockets. All sockets are non-blocking and closed on exec. On the
/// thread of a simulation they belong to its network.
enum Socket {
    private static let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
    private static let acceptFlags = Int32(SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)

    private static func open(_ address: SocketAddress, for purpose: String) throws(SystemError) -> Int32 {
        let descriptor = socket(address.family, kind, 0)
        guard descriptor >= 0 else { throw .last("\(purpose) \(address)") }
        return descriptor
    }

    private static func set(_ descriptor: Int32, _ level: Int32, _ option: Int32, _ value: Int32) {
        var value = value
        setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size))
    }

    /// A socket that listens on the address.
    static func listen(on address: SocketAddress, backlog: Int32) throws(SystemError) -> Int32 {
        if let simulation = Simulation.onThisThread { return try simulation.network.listen(on: address) }
        let descriptor = try open(address, for: "listen on")
        set(descriptor, SOL_SOCKET, SO_REUSEADDR, 1)
        // Each family has its own listener, so that bindings and peer addresses do not depend on the system's settings.
        if address.isIPv6 { set(descriptor, Int32(IPPROTO_IPV6), IPV6_V6ONLY, 1) }
        guard address.withSystemAddress({ bind(descriptor, $0, $1) }) == 0, Glibc.listen(descriptor, backlog) == 0
        else {
            let error = SystemError.last("listen on \(address)")
            Glibc.close(descriptor)
            throw error
        }
        return descriptor
    }

    /// Begins to connect.
    static func connect(to address: SocketAddress) throws(SystemError) -> Int32 {
        if let simulation = Simulation.onThisThread { return simulation.network.connect(to: address) }
        let descriptor = try open(address, for: "connect to")
        guard address.withSystemAddress({ Glibc.connect(descriptor, $0, $1) }) == 0 || errno == EINPROGRESS else {
            let error = SystemError.last("connect to \(address)")
            Glibc.close(descriptor)
            throw error
        }
        return descriptor
    }

    /// The next connection that waits on a listening socket; a negative number with `errno` if there is none.
    static func accept(_ listener: Int32) -> (descriptor: Int32, peer: SocketAddress?) {
        if let simulation = Simulation.onThisThread { return simulation.network.accept(listener) }
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let descriptor = withUnsafeMutableBytes(of: &storage) {
            martlet_accept4(listener, $0.assumedSystemAddress, &length, acceptFlags)
        }
        return (descriptor, descriptor >= 0 ? SocketAddress(storage) : nil)
    }

    /// Disables Nagle's algorithm, and enables keep-alive.
    static func prepareConnection(_ descriptor: Int32) {
        if Simulation.onThisThread != nil { return }
        set(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, 1)
        set(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1)
    }

    /// The address on this side.
    static func localAddress(_ descriptor: Int32) -> SocketAddress? {
        if let simulation = Simulation.onThisThread { return simulation.network.localAddress(descriptor) }
        return SocketAddress.of(descriptor, getsockname)
    }

    /// The error that waits on the socket, 0 if none does.
    static func pendingError(_ descriptor: Int32) -> Int32 {
        if let simulation = Simulation.onThisThread { return simulation.network.popError(descriptor) }
        var code: Int32 = 0
        var length = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &length)
        return code
    }

    /// The bytes that were written to the socket, and for which the peer has had no room yet; 0 if that is unknown.
    static func unsentBytes(_ descriptor: Int32) -> Int {
        guard Simulation.onThisThread == nil else { return 0 }
        // SIOCOUTQNSD, which the C library's headers lack.
        let request: UInt = 0x894B
        var count: Int32 = 0
        return ioctl(descriptor, request, &count) == 0 ? Int(count) : 0
    }

    /// Shuts down the sending side.
    static func endOutput(_ descriptor: Int32) {
        if let simulation = Simulation.onThisThread { return simulation.network.endOutput(descriptor) }
        shutdown(descriptor, Int32(SHUT_WR))
    }

    /// Shuts down both sides. The peer and the socket's event loop see the end of the connection.
    static func shutDown(_ descriptor: Int32) {
        if let simulation = Simulation.onThisThread { return simulation.network.shutDown(descriptor) }
        shutdown(descriptor, Int32(SHUT_RDWR))
    }

    /// Frees the port at once, even while a child process that is just being started still has a copy of the descriptor.
    static func closeListening(_ descriptor: Int32) {
        if Simulation.onThisThread == nil { shutdown(descriptor, Int32(SHUT_RD)) }
        close(descriptor)
    }

    static func close(_ descriptor: Int32) {
        if let simulation = Simulation.onThisThread { return simulation.network.close(descriptor) }
        Glibc.close(descriptor)
    }
}
