import Glibc
import MartletNetworking

/// A TCP socket that does not block, perhaps with a secure layer.
struct StreamSocket {
    let descriptor: Int32
    var secureTransport: (any SecureTransport)?

    /// Begins to connect. The socket becomes writable when that has ended, and `pendingError` then has the result.
    init(connectingTo address: SocketAddress) throws(SystemError) {
        let descriptor = socket(address.family, Int32(SOCK_STREAM.rawValue), 0)
        guard descriptor >= 0 else { throw .last("connect to \(address)") }
        self.descriptor = descriptor
        makeNonBlocking(descriptor)
        enable(TCP_NODELAY, level: Int32(IPPROTO_TCP))
        enable(SO_KEEPALIVE, level: SOL_SOCKET)
        guard address.withSystemAddress({ connect(descriptor, $0, $1) }) == 0 || errno == EINPROGRESS else {
            let error = SystemError.last("connect to \(address)")
            close()
            throw error
        }
    }

    /// An `errno` number, or 0.
    var pendingError: Int32 {
        var code: Int32 = 0
        var length = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &length)
        return code
    }

    func read(into buffer: UnsafeMutableRawBufferPointer) -> TransportResult {
        if let secureTransport { return secureTransport.read(into: buffer) }
        let count = recv(descriptor, buffer.baseAddress, buffer.count, 0)
        if count >= 0 { return count == 0 ? .ended : .bytes(count) }
        return errno == EAGAIN || errno == EINTR ? .wantsInput : .failed(errno)
    }

    /// Writes a part or all of the pieces. A secure layer takes only the first piece.
    func write(_ pieces: inout [iovec]) -> TransportResult {
        if let secureTransport {
            let first = UnsafeRawBufferPointer(start: pieces[0].iov_base, count: pieces[0].iov_len)
            return secureTransport.write(first, more: pieces.count > 1)
        }
        let count = pieces.withUnsafeMutableBufferPointer { pieces in
            var message = msghdr()
            message.msg_iov = pieces.baseAddress
            message.msg_iovlen = numericCast(pieces.count)
            return sendmsg(descriptor, &message, Int32(MSG_NOSIGNAL))
        }
        if count > 0 { return .bytes(count) }
        return count == 0 || errno == EAGAIN || errno == EINTR ? .wantsOutput : .failed(errno)
    }

    func close() { Glibc.close(descriptor) }

    private func enable(_ option: Int32, level: Int32) {
        var isOn: Int32 = 1
        setsockopt(descriptor, level, option, &isOn, socklen_t(MemoryLayout<Int32>.size))
    }
}
