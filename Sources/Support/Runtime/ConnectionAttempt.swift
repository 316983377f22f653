import Glibc

/// A connection that is being made.
public final class ConnectionAttempt {
    typealias Completion = (Result<Connection, SystemError>) -> (any ConnectionHandler)?

    private let eventLoop: EventLoop
    private let address: SocketAddress
    private let options: ConnectionOptions
    private var completion: Completion?
    private var socket: (descriptor: Int32, key: SlotKey)?
    private var timer: DeadlineToken?

    fileprivate init(
        eventLoop: EventLoop, address: SocketAddress, options: ConnectionOptions, completion: @escaping Completion
    ) {
        self.eventLoop = eventLoop
        self.address = address
        self.options = options
        self.completion = completion
    }

    /// Cancels the attempt; the completion is not called.
    public func cancel() {
        completion = nil
        abandonSocket()
    }

    fileprivate func start(timeout: Interval) {
        do throws(SystemError) {
            let descriptor = try Socket.connect(to: address)
            let key = eventLoop.slots.insert(.attempt(self))
            socket = (descriptor, key)
            try eventLoop.poll.add(descriptor, events: EventPoll.output, key: key)
            timer = eventLoop.schedule(after: timeout) { [self] in
                timer = nil
                fail(SystemError("connect to \(address)", code: ETIMEDOUT))
            }
        } catch {
            abandonSocket()
            eventLoop.perform { self.fail(error) }
        }
    }

    func ready() {
        guard let socket, let completion else { return }
        let code = Socket.pendingError(socket.descriptor)
        guard code == 0 else { return fail(SystemError("connect to \(address)", code: code)) }
        if let timer { eventLoop.cancel(timer) }
        timer = nil
        self.socket = nil
        self.completion = nil
        do throws(SystemError) {
            let connection = try eventLoop.openConnection(
                socket.descriptor, peer: address, options: options, key: socket.key)
            eventLoop.admit(connection) { completion(.success($0)) }
        } catch {
            preconditionFailure("a socket that is in the poll was refused: \(error)")
        }
    }

    private func fail(_ error: SystemError) {
        let completion = self.completion
        cancel()
        _ = completion?(.failure(error))
    }

    private func abandonSocket() {
        if let timer { eventLoop.cancel(timer) }
        timer = nil
        guard let (descriptor, key) = socket else { return }
        socket = nil
        eventLoop.slots.remove(key)
        Socket.close(descriptor)
    }
}

extension EventLoop {
    /// Connects to an address. `completion` gets the connection or the error in the input phase of a later tick, and
    /// returns the connection's handler, or nil to close it. The option `firstFrameTimeout` does not apply, since the
    /// peer sends nothing before the first request.
    @discardableResult
    public func connect(
        to address: SocketAddress, timeout: Interval = .seconds(10),
        options: ConnectionOptions = ConnectionOptions(),
        completion: @escaping (Result<Connection, SystemError>) -> (any ConnectionHandler)?
    ) -> ConnectionAttempt {
        var options = options
        options.firstFrameTimeout = nil
        let attempt = ConnectionAttempt(eventLoop: self, address: address, options: options, completion: completion)
        attempt.start(timeout: timeout)
        return attempt
    }
}
