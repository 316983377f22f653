/// The result of a read or a write.
public enum TransportResult: Equatable, Sendable {
    /// So many bytes were moved, at least one.
    case bytes(Int)
    /// Nothing can be moved until the socket is readable.
    case wantsInput
    /// Nothing can be moved until the socket is writable.
    case wantsOutput
    /// The peer has finished sending.
    case ended
    /// The connection is unusable; an `errno` number (EPROTO for a fault of the secure layer itself).
    case failed(Int32)
}

/// A layer between a connection and its socket that transforms the bytes, as TLS does. It works on a non-blocking
/// descriptor that the connection owns, and performs its handshake within its first reads and writes. Only the
/// connection's event loop calls it.
public protocol SecureTransport: AnyObject {
    func read(into buffer: UnsafeMutableRawBufferPointer) -> TransportResult
    /// May take a part of the bytes. After `wantsInput` or `wantsOutput` it is called again with the same bytes.
    /// With `more` another call follows at once, and the bytes may be kept to be sent with those.
    func write(_ bytes: UnsafeRawBufferPointer, more: Bool) -> TransportResult
    /// Bytes that can be read without the socket becoming readable.
    var hasBufferedInput: Bool { get }
    /// Signals the end of the output to the peer, without waiting for a reply.
    func finish()
}
