import CMartletMicrohttpd
import Synchronization

/// The body of a response that is sent while it is written. Several threads may write to it, but only one at a time.
///
/// The stream holds the bytes that are not sent yet, up to its capacity. A writer that gets `.full` waits for
/// `whenDrained`.
public final class HTTPBodyStream: Sendable {
    public enum WriteOutcome: Sendable {
        case accepted
        /// The stream is full and has taken nothing. The client has to read first.
        case full
        /// The client no longer reads, or the body is finished.
        case closed
    }

    fileprivate struct State {
        var bytes: [UInt8] = []
        var position = 0
        var isFinished = false
        /// Whether the connection is closed.
        var isClosed = false
        /// Set while the connection is suspended because there are no bytes to send.
        var suspended: LibraryConnection?
        var connection: LibraryConnection?
        var whenDrained: (@Sendable () -> Void)?

        var count: Int { bytes.count - position }
    }

    private let state = Mutex(State())
    private let capacity: Int

    public init(capacity: Int = 256 << 10) { self.capacity = capacity }

    /// Writes bytes to the client. The stream takes either all of them or none.
    @discardableResult
    public func write(_ bytes: some Sequence<UInt8>) -> WriteOutcome {
        state.withLock { state in
            if state.isClosed || state.isFinished { return .closed }
            if state.count >= capacity { return .full }
            // A client that always stays a little behind never lets the array become empty.
            if state.position >= capacity { state.bytes.removeFirst(exchange(&state.position, with: 0)) }
            state.bytes.append(contentsOf: bytes)
            state.resume()
            return .accepted
        }
    }

    /// Ends the body, after `last`, which a full stream takes too.
    public func finish(with last: [UInt8] = []) {
        state.withLock { state in
            if !state.isClosed, !state.isFinished { state.bytes += last }
            state.isFinished = true
            state.resume()
        }
    }

    /// Calls `action` once, on the server's thread, when the stream has capacity again or is closed. If that is so already,
    /// it is called at once, on the caller's thread.
    public func whenDrained(_ action: @escaping @Sendable () -> Void) {
        let isDrained = state.withLock { (state) -> Bool in
            if state.isClosed || state.count < capacity { return true }
            state.whenDrained = action
            return false
        }
        if isDrained { action() }
    }

    // MARK: The server's side

    /// Sets the connection to which the body is sent. Called before `read`.
    func attach(_ connection: LibraryConnection) { state.withLock { $0.connection = connection } }

    /// Closes the stream, since the client no longer reads. Unless the body was finished, the client has got only a
    /// part of it.
    func close() {
        let drained = state.withLock { (state) -> (@Sendable () -> Void)? in
            state.isClosed = true
            state.resume()
            return state.removeWaiter()
        }
        drained?()
    }

    /// Copies the next bytes into `buffer`, and returns their number. If there are none, the connection is suspended
    /// until there are, or the end of the body is returned.
    func read(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        let (count, drained) = state.withLock { (state) -> (Int, (@Sendable () -> Void)?) in
            guard state.count > 0 else { return (state.ending(), nil) }
            let count = min(buffer.count, state.count)
            state.bytes.withUnsafeBytes { bytes in
                buffer.copyMemory(
                    from: UnsafeRawBufferPointer(rebasing: bytes[state.position..<state.position + count]))
            }
            state.position += count
            if state.position == state.bytes.count {
                state.bytes.removeAll(keepingCapacity: true)
                state.position = 0
            }
            return (count, state.count < capacity ? state.removeWaiter() : nil)
        }
        drained?()
        return count
    }
}

extension HTTPBodyStream.State {
    fileprivate mutating func resume() {
        suspended?.resume()
        suspended = nil
    }

    fileprivate mutating func removeWaiter() -> (@Sendable () -> Void)? {
        defer { whenDrained = nil }
        return whenDrained
    }

    /// Returns the library's value for an empty stream: the end, an error, or 0 with the connection suspended.
    fileprivate mutating func ending() -> Int {
        if isFinished { return martlet_http_end_of_stream }
        guard !isClosed, let connection else { return martlet_http_end_with_error }
        connection.suspend()
        suspended = connection
        return 0
    }
}
