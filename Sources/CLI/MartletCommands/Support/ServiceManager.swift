import Glibc
import MartletRuntime

/// Reports the broker's state to the service manager, by systemd's `sd_notify` protocol: a datagram with lines of
/// `NAME=VALUE`, sent to the socket in `NOTIFY_SOCKET`. Does nothing if that variable is not set.
struct ServiceManager {
    /// The path of the socket, or `@` and the name of an abstract socket.
    private let address: String?

    init(address: String? = getenv("NOTIFY_SOCKET").map { String(cString: $0) }) {
        self.address = address.flatMap { $0.isEmpty ? nil : $0 }
    }

    func isOpening() throws(SystemError) { try send("STATUS=opening the logs") }

    /// Reports that clients can connect.
    func isReady(on endpoints: [String]) throws(SystemError) {
        try send("READY=1\nSTATUS=serving clients on \(endpoints.joined(separator: ", "))")
    }

    func isStopping() throws(SystemError) { try send("STOPPING=1\nSTATUS=making the logs durable") }

    /// Reports why the broker does not start, or cannot continue.
    func hasFailed(_ reason: String) throws(SystemError) {
        let line = reason.split(separator: "\n").first ?? ""
        try send("STATUS=\(line)")
    }

    private func send(_ message: String) throws(SystemError) {
        guard let address else { return }
        let operation = "tell the service manager at \(address)"
        var system = sockaddr_un()
        system.sun_family = sa_family_t(AF_UNIX)
        var name = Array(address.utf8)
        guard let kind = name.first, kind == UInt8(ascii: "/") || kind == UInt8(ascii: "@"),
            name.count < MemoryLayout.size(ofValue: system.sun_path)
        else { throw SystemError(operation, code: EAFNOSUPPORT) }
        if kind == UInt8(ascii: "@") { name[0] = 0 }
        withUnsafeMutableBytes(of: &system.sun_path) { $0.copyBytes(from: name) }
        // The name of an abstract socket ends where the address ends, not with a zero byte.
        let pathOffset = MemoryLayout.offset(of: \sockaddr_un.sun_path) ?? 0
        let length = socklen_t(pathOffset + name.count)
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw SystemError(operation, code: errno) }
        defer { close(descriptor) }
        let sent = withUnsafePointer(to: &system) { system in
            system.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(descriptor, message, message.utf8.count, Int32(MSG_NOSIGNAL), $0, length)
            }
        }
        guard sent == message.utf8.count else { throw SystemError(operation, code: errno) }
    }
}
