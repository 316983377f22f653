import CMartletLinux
import Glibc

/// How a connection's bytes travel.
enum Transport {
    case plaintext
    case secure(any SecureTransport)
    /// Plaintext on the network of the simulation that steps this thread.
    case simulated

    /// Plaintext on whichever network this thread has.
    static var withoutLayer: Transport { Simulation.onThisThread == nil ? .plaintext : .simulated }

    private var network: SimulatedNetwork {
        guard let simulation = Simulation.onThisThread else {
            preconditionFailure("a simulated socket is used outside of its simulation")
        }
        return simulation.network
    }

    /// Reads into the pieces in order; a secure layer fills the first one only.
    func read(_ descriptor: Int32, _ pieces: UnsafeMutablePointer<iovec>, _ count: Int32) -> TransportResult {
        switch self {
        case .plaintext:
            while true {
                let moved =
                    count == 1
                    ? recv(descriptor, pieces[0].iov_base, pieces[0].iov_len, 0) : readv(descriptor, pieces, count)
                if moved > 0 { return .bytes(moved) }
                if moved == 0 { return .ended }
                if errno == EAGAIN { return .wantsInput }
                if errno != EINTR { return .failed(errno) }
            }
        case .secure(let layer):
            return layer.read(into: UnsafeMutableRawBufferPointer(start: pieces[0].iov_base, count: pieces[0].iov_len))
        case .simulated: return network.read(descriptor, pieces, Int(count))
        }
    }

    /// Writes the pieces; `more` says that other bytes follow at once.
    func write(
        _ descriptor: Int32, _ pieces: UnsafeMutablePointer<iovec>, _ count: Int, more: Bool
    ) -> TransportResult {
        switch self {
        case .plaintext:
            let flags = Int32(MSG_NOSIGNAL) | (more ? Int32(MSG_MORE) : 0)
            while true {
                let moved: Int
                if count == 1 {
                    moved = send(descriptor, pieces[0].iov_base, pieces[0].iov_len, flags)
                } else {
                    var message = msghdr()
                    message.msg_iov = pieces
                    message.msg_iovlen = count
                    moved = sendmsg(descriptor, &message, flags)
                }
                if moved > 0 { return .bytes(moved) }
                if moved == 0 || errno == EAGAIN { return .wantsOutput }
                if errno != EINTR { return .failed(errno) }
            }
        case .secure(let layer):
            return layer.write(UnsafeRawBufferPointer(start: pieces[0].iov_base, count: pieces[0].iov_len), more: more)
        case .simulated: return network.write(descriptor, pieces, Int(count))
        }
    }

    /// Has the kernel put up to `count` bytes of the range's file on the socket; `ended` where the file has none there.
    func sendFile(_ descriptor: Int32, _ range: FileRange, of owner: AnyObject, _ count: Int) -> TransportResult {
        if case .simulated = self { return network.sendFile(descriptor, range, of: owner, count) }
        var position = off_t(range.position)
        while true {
            let moved = sendfile(descriptor, range.descriptor, &position, count)
            if moved > 0 { return .bytes(moved) }
            if moved == 0 { return .ended }
            if errno == EAGAIN { return .wantsOutput }
            if errno != EINTR { return .failed(errno) }
        }
    }

    /// Reads and discards input. Returns false if there is none.
    func discardInput(_ descriptor: Int32, _ destination: UnsafeMutableRawBufferPointer) -> Bool {
        guard case .simulated = self else { return recv(descriptor, destination.baseAddress, destination.count, 0) > 0 }
        var piece = iovec(iov_base: destination.baseAddress, iov_len: destination.count)
        if case .bytes = network.read(descriptor, &piece, 1) { return true }
        return false
    }

    /// Whether the kernel may put a file's bytes on the socket itself.
    var allowsSendFile: Bool {
        if case .secure = self { false } else { true }
    }

    var hasBufferedInput: Bool {
        if case .secure(let layer) = self { layer.hasBufferedInput } else { false }
    }
}
