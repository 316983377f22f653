import Glibc
import MartletBytes
import MartletCollections
import MartletNetworking

/// An outgoing connection of a `PollEventLoop`.
final class PolledConnection: FrameConnection, PendingConnection {
    typealias Completion = (Result<any FrameConnection, SystemError>) -> (any FrameReceiver)?

    private enum State {
        case connecting(Completion)
        case open(any FrameReceiver)
        /// The socket is closed. The receiver is told at the end of the tick.
        case closing(any FrameReceiver, CloseReason)
        case ended
    }

    /// POSIX guarantees so many pieces for one call.
    private static let maximumPieces = 16
    /// How often the connection looks whether it is idle, and frees the memory of large frames.
    private static let upkeepInterval = Interval.seconds(10)

    private unowned let loop: PollEventLoop
    private let address: SocketAddress
    private let options: FrameConnectionOptions
    private var state: State
    private var socket: StreamSocket?
    private var watch: (any DescriptorWatch)?
    private var timer: DeadlineToken?
    private var input: FrameBuffer
    private var output = Deque<Slice>()
    /// The bytes of the first slice that are written.
    private var writtenBytes = 0
    private var pieces: [iovec] = []
    /// The events that the next write and the next read wait for. During a TLS handshake each may need the other's.
    private var writeWaitsFor: DescriptorEvents = []
    private var readWaitsFor = DescriptorEvents.input
    private var lastActivity: MonotonicTime
    private var lastEndedTick = -1
    private var mustShrink = false

    init(
        to address: SocketAddress, on loop: PollEventLoop, options: FrameConnectionOptions,
        completion: @escaping Completion
    ) {
        self.loop = loop
        self.address = address
        self.options = options
        state = .connecting(completion)
        input = FrameBuffer(maximumFrameSize: options.maximumFrameSize)
        lastActivity = loop.now
        do throws(SystemError) {
            let socket = try StreamSocket(connectingTo: address)
            self.socket = socket
            watch = loop.watch(socket.descriptor, for: .output) { [unowned self] in handle($0) }
            timer = loop.schedule(after: options.connectTimeout) { [unowned self] in failToConnect(code: ETIMEDOUT) }
        } catch {
            loop.perform { self.failToConnect(code: error.code) }
        }
    }

    var secureTransport: (any SecureTransport)? { socket?.secureTransport }
    var hasEnded: Bool { if case .ended = state { true } else { false } }

    func send(_ slice: Slice) {
        guard socket != nil, slice.count > 0 else { return }
        output.append(slice)
        // This connection has had its turn to write in this tick.
        if lastEndedTick == loop.tickCount { loop.requestTick() }
    }

    func abort() { close(.closedHere) }

    func cancel() { close(.closedHere) }

    func close(_ reason: CloseReason) {
        switch state {
        case .connecting: state = .ended
        case .open(let receiver): state = .closing(receiver, reason)
        case .closing, .ended: return
        }
        if let timer { loop.cancel(timer) }
        watch?.cancel()
        socket.take()?.close()
        output.removeAll()
        loop.requestTick()
    }

    /// Writes the output, and reuses the memory of this tick's frames.
    func endTick() {
        lastEndedTick = loop.tickCount
        if case .open = state {
            flush()
            input.compact()
            if exchange(&mustShrink, with: false) { input.shrink() }
            watch?.change(to: readWaitsFor.union(writeWaitsFor))
            // The secure layer may have bytes of which the socket knows nothing.
            if secureTransport?.hasBufferedInput == true { loop.perform { self.receive() } }
        }
        if case .closing(let receiver, let reason) = state {
            state = .ended
            receiver.closed(reason)
        }
    }

    private func handle(_ events: DescriptorEvents) {
        guard case .connecting(let completion) = state else {
            if !events.isDisjoint(with: writeWaitsFor.union(.trouble)) { writeWaitsFor = [] }
            if !events.isDisjoint(with: readWaitsFor.union(.trouble)) { receive() }
            return
        }
        guard let descriptor = socket?.descriptor, let code = socket?.pendingError else { return }
        guard code == 0 else { return failToConnect(code: code) }
        if let timer { loop.cancel(timer) }
        socket?.secureTransport = options.secureTransport?(descriptor)
        guard let receiver = completion(.success(self)), socket != nil else { return close(.closedHere) }
        state = .open(receiver)
        scheduleUpkeep()
    }

    private func failToConnect(code: Int32) {
        guard case .connecting(let completion) = state else { return }
        close(.failed(code))
        _ = completion(.failure(SystemError("connect to \(address)", code: code)))
    }

    private func receive() {
        guard case .open(let receiver) = state, let socket, !input.freeSpace.isEmpty else { return }
        readWaitsFor = .input
        switch socket.read(into: input.freeSpace) {
        case .bytes(let count):
            lastActivity = loop.now
            input.didRead(count)
            deliverFrames(to: receiver)
        case .wantsInput: break
        case .wantsOutput: readWaitsFor = .output
        case .ended: close(input.hasPartialFrame ? .closedByPeerInFrame : .closedByPeer)
        case .failed(let code): close(.failed(code))
        }
    }

    private func deliverFrames(to receiver: any FrameReceiver) {
        while case .open = state {
            switch input.next() {
            case .frame(let frame): receiver.received(frame)
            case .incomplete: return
            case .invalidLength(let length): close(.invalidFrameLength(length))
            }
        }
    }

    private func flush() {
        while let socket, !output.isEmpty, writeWaitsFor.isEmpty {
            collectPieces()
            switch socket.write(&pieces) {
            case .bytes(let count): didWrite(count)
            case .wantsInput: writeWaitsFor = .input
            case .wantsOutput: writeWaitsFor = .output
            case .ended: close(.closedByPeer)
            case .failed(let code): close(.failed(code))
            }
        }
    }

    /// The addresses stay valid, since a slice's memory never moves and `output` keeps it alive.
    private func collectPieces() {
        pieces.removeAll(keepingCapacity: true)
        for slice in output.prefix(Self.maximumPieces) {
            let skipped = pieces.isEmpty ? writtenBytes : 0
            let start = slice.withUnsafeBytes { UnsafeMutableRawPointer(mutating: $0.baseAddress) }
            pieces.append(iovec(iov_base: start.map { $0 + skipped }, iov_len: slice.count - skipped))
        }
    }

    private func didWrite(_ count: Int) {
        lastActivity = loop.now
        writtenBytes += count
        while let first = output.first, writtenBytes >= first.count {
            writtenBytes -= first.count
            _ = output.popFirst()
        }
    }

    private func scheduleUpkeep() {
        timer = loop.schedule(after: Self.upkeepInterval) { [unowned self] in
            guard loop.now - lastActivity < options.idleTimeout else { return close(.idle) }
            mustShrink = true
            scheduleUpkeep()
        }
    }
}
