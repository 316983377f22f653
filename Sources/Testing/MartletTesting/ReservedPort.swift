package import Glibc

/// A port of 127.0.0.1 that stays its server's as long as this object lives, also while the server restarts.
///
/// It is a socket that is bound and does not listen. Linux then gives the port neither to another bind to port 0 nor to an
/// outgoing connection, and refuses connections to it. A server that sets `SO_REUSEADDR`, as Martlet, Go and Java do, can
/// listen on it.
package final class ReservedPort: Sendable {
    package let number: UInt16
    private let descriptor: Int32

    /// - Throws: if there is no free port or file descriptor.
    package init() throws(TestBrokerError) {
        let descriptor = ReservedPort.openSocket()
        var address = ReservedPort.loopback(port: 0)
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        var isOn: Int32 = 1
        // With SO_REUSEADDR set before the bind, Linux may choose a port that somebody else has reserved.
        let isReserved = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, size) == 0 && getsockname(descriptor, $0, &size) == 0
                    && setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size)) == 0
            }
        }
        guard isReserved else {
            let reason = String(cString: strerror(errno))
            close(descriptor)
            throw TestBrokerError(description: "no port can be reserved: \(reason)")
        }
        self.descriptor = descriptor
        number = UInt16(bigEndian: address.sin_port)
    }

    deinit { close(descriptor) }

    /// `127.0.0.1:PORT`.
    package var address: String { "127.0.0.1:\(number)" }

    /// Whether a server listens on the port now.
    package var acceptsConnections: Bool {
        let socket = ReservedPort.openSocket()
        defer { close(socket) }
        return withUnsafePointer(to: ReservedPort.loopback(port: number)) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(socket, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }

    private static func openSocket() -> Int32 {
        socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    }

    package static func loopback(port: UInt16) -> sockaddr_in {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = in_addr_t(0x7F00_0001).bigEndian
        return address
    }
}
