import CMartletOpenSSL
import Glibc
import MartletNetworking

/// Stands between OpenSSL and a socket, so that one system call moves several records. OpenSSL's own read-ahead moves
/// the rest of its buffer for each record, and it has nothing of the kind for writing.
final class BufferedSocket {
    /// Only a peer that provokes alerts and does not read them gets this far.
    private static let mostUnsent = 192 << 10

    #if os(Linux)
    /// Lets the kernel wait for the next bytes before it sends a packet. POSIX has no such flag.
    private static let moreFlag = Int32(MSG_MORE)
    #else
    private static let moreFlag: Int32 = 0
    #endif

    private let descriptor: Int32
    private var received: [UInt8] = []
    private var taken = 0
    private var unsent: [UInt8] = []
    private var receiveSize = 0
    private var receivesLeft = 0
    /// The bytes received since the start.
    private(set) var totalReceived = 0
    /// `ended` or `failed`, once nothing more can be received.
    private(set) var end: TransportResult?

    init(_ descriptor: Int32) { self.descriptor = descriptor }

    var hasInput: Bool { !received.isEmpty }
    var unsentCount: Int { unsent.count }

    /// Lets OpenSSL receive a few more times. The limit keeps a peer whose records have no data from holding the thread.
    func allowReceiving(atOnce size: Int) {
        receiveSize = size
        receivesLeft = 4
    }

    /// The next byte, which stays in the socket; nil if there is none.
    func peek() -> UInt8? {
        var byte: UInt8 = 0
        return count(of: recv(descriptor, &byte, 1, Int32(MSG_PEEK))) == 1 ? byte : nil
    }

    /// Makes space for the records of this many bytes.
    func reserve(_ count: Int) { unsent.reserveCapacity(unsent.count + count + 512) }

    /// Sends what OpenSSL has written; returns nil if all of it is sent. `more` says that other bytes follow at once.
    func flush(more: Bool = false) -> TransportResult? {
        guard !unsent.isEmpty else { return nil }
        let sent = send(descriptor, unsent, unsent.count, Int32(MSG_NOSIGNAL) | (more ? Self.moreFlag : 0))
        guard sent >= 0 else { return errno == EAGAIN || errno == EINTR ? .wantsOutput : .failed(errno) }
        unsent = Array(unsent.dropFirst(sent))
        return unsent.isEmpty ? nil : .wantsOutput
    }

    private func count(of result: Int) -> Int {
        if result == 0 { end = .ended }
        if result < 0, errno != EAGAIN, errno != EINTR { end = .failed(errno) }
        return max(result, 0)
    }

    private func read(into destination: UnsafeMutableRawBufferPointer) -> Int {
        if received.isEmpty, receivesLeft > 0 {
            received = Array(unsafeUninitializedCapacity: receiveSize) { buffer, filled in
                filled = self.count(of: recv(descriptor, buffer.baseAddress, receiveSize, 0))
            }
            totalReceived += received.count
            // After a short read the socket is empty.
            receivesLeft = received.count < receiveSize ? 0 : receivesLeft - 1
        }
        let count = min(destination.count, received.count - taken)
        received.withUnsafeBytes { destination.copyMemory(from: .init(rebasing: $0[taken..<taken + count])) }
        taken += count
        if taken == received.count {
            received = []
            taken = 0
        }
        return count
    }

    // MARK: As a BIO

    /// Makes a BIO, which must not outlive this object.
    func makeBIO() -> OpaquePointer? {
        guard let method = BufferedSocket.method, let bio = BIO_new(method.pointer) else { return nil }
        BIO_set_data(bio, Unmanaged.passUnretained(self).toOpaque())
        BIO_set_init(bio, 1)
        return bio
    }

    private static func of(_ bio: OpaquePointer?) -> BufferedSocket {
        Unmanaged.fromOpaque(BIO_get_data(bio)).takeUnretainedValue()
    }

    private static let method: OpenSSLObject? = {
        guard let method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "buffered socket") else {
            return nil
        }
        BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        BIO_meth_set_read(method) { bio, start, size in
            let count = BufferedSocket.of(bio).read(into: UnsafeMutableRawBufferPointer(start: start, count: Int(size)))
            // The end of the socket is hidden as well: OpenSSL would write no more responses after it.
            if count == 0 { BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY) }
            return count == 0 ? -1 : Int32(count)
        }
        BIO_meth_set_write(method) { bio, start, size in
            BIO_clear_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
            let socket = BufferedSocket.of(bio)
            guard socket.unsent.count < BufferedSocket.mostUnsent else { return -1 }
            UnsafeRawBufferPointer(start: start, count: Int(size)).withMemoryRebound(to: UInt8.self) {
                socket.unsent.append(contentsOf: $0)
            }
            return size
        }
        return OpenSSLObject(method, free: BIO_meth_free)
    }()
}
