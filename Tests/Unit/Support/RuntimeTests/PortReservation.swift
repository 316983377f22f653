import Glibc
import Testing

/// Holds a port on all addresses of IPv4 and IPv6, with a socket that is bound and does not listen.
///
/// Linux then gives the port neither to another bind to port 0 nor to an outgoing connection. A listener that sets
/// `SO_REUSEADDR` can use it.
struct PortReservation {
    let port: UInt16
    private let descriptor: Int32

    init() throws {
        let descriptor = socket(AF_INET6, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        func set(_ level: Int32, _ option: Int32, to value: Int32) -> Bool {
            var value = value
            return setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size)) == 0
        }
        var address = sockaddr_in6()
        address.sin6_family = sa_family_t(AF_INET6)
        var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
        let hasBothFamilies = set(Int32(IPPROTO_IPV6), IPV6_V6ONLY, to: 0)
        let isBound = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, length) == 0 && getsockname(descriptor, $0, &length) == 0
            }
        }
        // With SO_REUSEADDR set before the bind, Linux may choose a port that somebody else has reserved.
        let isReserved = hasBothFamilies && isBound && set(SOL_SOCKET, SO_REUSEADDR, to: 1)
        try #require(isReserved, "no port can be reserved")
        self.descriptor = descriptor
        port = UInt16(bigEndian: address.sin6_port)
    }

    func release() { close(descriptor) }
}
