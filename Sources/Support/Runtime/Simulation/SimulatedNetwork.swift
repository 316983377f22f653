import CMartletLinux
import Glibc
import MartletBytes
import MartletCollections

/// A file that a simulated socket can send from: what `Connection.sendFile` has as the owner of the range.
public protocol SimulatedFileSource: AnyObject {
    /// Reads until the buffer is full or the file ends; the number of bytes read, nil after an error.
    func copyBytes(at position: Int64, into buffer: UnsafeMutableRawBufferPointer) -> Int?
}

/// The network between the processes of a simulation, with sockets that behave as Linux's do. Bytes arrive in order, in
/// pieces and at times that the seed gives, and a socket may take only a part of what it is given.
final class SimulatedNetwork {
    /// One side of a connection.
    final class End: PolledSocket {
        fileprivate let process: ObjectIdentifier
        fileprivate let local: SocketAddress
        fileprivate let peer: SocketAddress
        /// nil once that side is closed.
        fileprivate weak var other: End?
        /// What comes from the other side.
        fileprivate var incoming = SimulatedStream()
        /// When the connection is made, or has been refused.
        fileprivate var settled: MonotonicTime
        fileprivate var hasEndedOutput = false
        /// What the other side sends is lost, and sent again later.
        fileprivate var isCutOff = false

        fileprivate init(
            process: ObjectIdentifier, local: SocketAddress, peer: SocketAddress, settled: MonotonicTime
        ) {
            self.process = process
            self.local = local
            self.peer = peer
            self.settled = settled
        }
    }

    final class Listener: PolledSocket {
        fileprivate let process: ObjectIdentifier
        fileprivate let address: SocketAddress
        /// In the order in which they connected.
        fileprivate var waiting: [End] = []

        fileprivate init(process: ObjectIdentifier, address: SocketAddress) {
            self.process = process
            self.address = address
        }
    }

    enum Socket {
        case listener(Listener)
        case end(End)

        var polled: PolledSocket {
            switch self {
            case .listener(let listener): listener
            case .end(let end): end
            }
        }
    }

    private unowned let simulation: Simulation
    private var generator: SeededGenerator
    private var sockets: [Int32: Socket] = [:]
    /// The sockets at which something will arrive, by its time.
    private var arrivals = Heap<MonotonicTime, PolledSocket>()
    private var faults = NetworkFaults()
    /// Connections that are not made, because their packets are lost.
    private var stalledConnects: [End] = []
    /// Far from the numbers of real descriptors.
    private var nextDescriptor: Int32 = 1 << 24
    private var nextPort: UInt16 = 32_768
    /// The most bytes that may be under way to a socket or wait in it.
    private let window: Int

    init(_ simulation: Simulation, seed: UInt64) {
        self.simulation = simulation
        generator = SeededGenerator(seed: seed)
        window = 1 << Int.random(in: 12...20, using: &generator)
    }

    private var now: MonotonicTime { simulation.now }

    func choice(among count: Int) -> Int { count > 0 ? Int.random(in: 0..<count, using: &generator) : 0 }

    private func latency() -> Interval { .nanoseconds(1_000 << Int64.random(in: 0...13, using: &generator)) }

    /// Changes which packets are lost. What was sent on the connections that are still open arrives later.
    func withFaults(_ body: (inout NetworkFaults) -> Void) {
        body(&faults)
        for socket in sockets.values {
            switch socket {
            case .listener(let listener): for end in listener.waiting { updateCut(end) }
            case .end(let end): updateCut(end)
            }
        }
        stalledConnects.removeAll { end in
            guard !isLost(from: end.local, to: end.peer) else { return false }
            refuse(end, ETIMEDOUT)
            return true
        }
        for socket in sockets.values {
            guard case .end(let end) = socket, end.settled <= now, faults.refuses(from: end.local, to: end.peer) else {
                continue
            }
            fail(end, ECONNRESET)
            if let other = end.other { fail(other, ECONNRESET) }
        }
        for socket in sockets.values { socket.polled.change() }
    }

    /// Whether no connection can be made, since the packets of one direction are lost.
    private func isLost(from: SocketAddress, to: SocketAddress) -> Bool {
        faults.loses(from: from, to: to) || faults.loses(from: to, to: from)
    }

    private func updateCut(_ end: End) { end.isCutOff = faults.loses(from: end.peer, to: end.local) }

    private func arrive(_ end: End) {
        if !end.isCutOff, end.incoming.arrive(by: now) {
            end.mayHaveEvents = true
            expectNext(at: end)
        }
    }

    private func expectNext(at end: End) {
        let next = end.incoming.nextArrival
        if next <= now { return end.change() }
        if next < .distantFuture { arrivals.insert(end, key: next) }
    }

    private func end(_ end: End) {
        end.incoming.end(now: now, using: &generator)
        expectNext(at: end)
    }

    /// The connection of this end breaks.
    private func fail(_ end: End, _ code: Int32) {
        end.incoming.fail(code, now: now, using: &generator)
        expectNext(at: end)
    }

    /// The connection is not made.
    private func refuse(_ end: End, _ code: Int32) {
        fail(end, code)
        end.settled = end.incoming.nextArrival
    }

    // MARK: Sockets

    func socket(_ descriptor: Int32) -> Socket? { sockets[descriptor] }

    private func add(_ socket: Socket) -> Int32 {
        nextDescriptor += 1
        sockets[nextDescriptor] = socket
        return nextDescriptor
    }

    private func end(_ descriptor: Int32) -> End? {
        if case .end(let end) = sockets[descriptor] { end } else { nil }
    }

    private func freePort() -> UInt16 {
        nextPort = nextPort == .max ? 32_768 : nextPort + 1
        return nextPort
    }

    func listen(on address: SocketAddress) throws(SystemError) -> Int32 {
        var bound = simulation.callerAddress
        guard address.isUnspecified || address.hostText == bound.hostText else {
            throw SystemError("listen on \(address)", code: EADDRNOTAVAIL)
        }
        bound.port = address.port == 0 ? freePort() : address.port
        guard listener(at: bound) == nil else { throw SystemError("listen on \(address)", code: EADDRINUSE) }
        return add(.listener(Listener(process: simulation.callerID, address: bound)))
    }

    private func listener(at address: SocketAddress) -> Listener? {
        for case .listener(let listener) in sockets.values where listener.address == address { return listener }
        return nil
    }

    func connect(to address: SocketAddress) -> Int32 {
        var local = simulation.callerAddress
        local.port = freePort()
        let arrival = now + latency()
        let end = End(process: simulation.callerID, local: local, peer: address, settled: arrival + latency())
        arrivals.insert(end, key: end.settled)
        if isLost(from: local, to: address) {
            end.settled = .distantFuture
            stalledConnects.append(end)
            return add(.end(end))
        }
        guard !faults.refuses(from: local, to: address), let listener = listener(at: address) else {
            refuse(end, ECONNREFUSED)
            return add(.end(end))
        }
        let accepted = End(process: listener.process, local: address, peer: local, settled: arrival)
        end.other = accepted
        accepted.other = end
        listener.waiting.append(accepted)
        arrivals.insert(listener, key: arrival)
        return add(.end(end))
    }

    func accept(_ descriptor: Int32) -> (descriptor: Int32, peer: SocketAddress?) {
        guard case .listener(let listener) = sockets[descriptor],
            let index = listener.waiting.firstIndex(where: { $0.settled <= now })
        else {
            errno = EAGAIN
            return (-1, nil)
        }
        let end = listener.waiting.remove(at: index)
        return (add(.end(end)), end.peer)
    }

    func localAddress(_ descriptor: Int32) -> SocketAddress? {
        switch sockets[descriptor] {
        case .listener(let listener): listener.address
        case .end(let end): end.local
        case nil: nil
        }
    }

    func popError(_ descriptor: Int32) -> Int32 { end(descriptor)?.incoming.popError() ?? EBADF }

    func endOutput(_ descriptor: Int32) {
        guard let end = end(descriptor), !end.hasEndedOutput else { return }
        end.hasEndedOutput = true
        end.change()
        if let other = end.other { self.end(other) }
    }

    func shutDown(_ descriptor: Int32) {
        guard let own = end(descriptor) else { return }
        endOutput(descriptor)
        end(own)
    }

    func close(_ descriptor: Int32) {
        switch sockets.removeValue(forKey: descriptor) {
        case .listener(let listener):
            listener.didClose()
            for end in listener.waiting { close(end) }
        case .end(let end):
            end.didClose()
            stalledConnects.removeAll { $0 === end }
            close(end)
        case nil: break
        }
    }

    /// A socket that is closed with unread bytes resets the connection.
    private func close(_ end: End) {
        arrive(end)
        guard let other = end.other else { return }
        if end.incoming.hasBytes { fail(other, ECONNRESET) } else if !end.hasEndedOutput { self.end(other) }
        other.other = nil
        other.change()
    }

    /// Closes all that a process has open.
    func closeAll(of process: SimulatedProcess) {
        let owned = sockets.filter {
            switch $0.value {
            case .listener(let listener): listener.process == ObjectIdentifier(process)
            case .end(let end): end.process == ObjectIdentifier(process)
            }
        }
        for descriptor in owned.keys.sorted() { close(descriptor) }
    }

    // MARK: Events

    /// When something reaches a socket next.
    var nextArrival: MonotonicTime { arrivals.minKey ?? .distantFuture }

    /// The time is `now` from here on.
    func pass(to now: MonotonicTime) {
        while let (_, socket) = arrivals.popMin(atMost: now) { socket.change() }
    }

    /// The epoll events of the socket.
    func events(_ descriptor: Int32) -> UInt32 { sockets[descriptor].map(events(of:)) ?? 0 }

    func events(of socket: Socket) -> UInt32 {
        switch socket {
        case .listener(let listener):
            return listener.waiting.contains { $0.settled <= now } ? EventPoll.input : 0
        case .end(let end):
            guard end.settled <= now else { return 0 }
            arrive(end)
            if end.incoming.error != 0 { return EventPoll.input | EventPoll.output | EventPoll.trouble }
            var events: UInt32 = 0
            if end.incoming.hasBytes || end.incoming.hasEnded { events |= EventPoll.input }
            if capacity(of: end) > 0 { events |= EventPoll.output }
            if end.incoming.hasEnded, end.hasEndedOutput { events |= EventPoll.hangUp }
            return events
        }
    }

    /// Bytes that the socket would take.
    private func capacity(of end: End) -> Int { end.other.map { window - $0.incoming.pendingBytes } ?? window }

    // MARK: Bytes

    func read(_ descriptor: Int32, _ pieces: UnsafeMutablePointer<iovec>, _ count: Int) -> TransportResult {
        guard let end = end(descriptor) else { return .failed(EBADF) }
        arrive(end)
        let error = end.incoming.popError()
        if error != 0 { return .failed(error) }
        var total = 0
        for index in 0..<count {
            let destination = UnsafeMutableRawBufferPointer(start: pieces[index].iov_base, count: pieces[index].iov_len)
            let read = end.incoming.read(into: destination)
            total += read
            if read < destination.count { break }
        }
        // There is space for more.
        end.other?.change()
        if total > 0 { return .bytes(total) }
        return end.incoming.hasEnded ? .ended : .wantsInput
    }

    func write(_ descriptor: Int32, _ pieces: UnsafeMutablePointer<iovec>, _ count: Int) -> TransportResult {
        var bytes: [UInt8] = []
        for index in 0..<count {
            bytes += UnsafeRawBufferPointer(start: pieces[index].iov_base, count: pieces[index].iov_len)
        }
        return write(descriptor, upTo: bytes.count) { bytes[..<$0] }
    }

    func sendFile(_ descriptor: Int32, _ range: FileRange, of owner: AnyObject, _ count: Int) -> TransportResult {
        guard let file = owner as? any SimulatedFileSource else {
            preconditionFailure("a simulated socket cannot send from this file")
        }
        return write(descriptor, upTo: count) { count in
            var bytes = [UInt8](repeating: 0, count: count)
            let read = bytes.withUnsafeMutableBytes { file.copyBytes(at: range.position, into: $0) }
            return read.map { bytes[..<$0] }
        }
    }

    /// Sends as many bytes as there is space for, or fewer; `read` gives them.
    private func write(
        _ descriptor: Int32, upTo wanted: Int, _ read: (Int) -> ArraySlice<UInt8>?
    ) -> TransportResult {
        guard let end = end(descriptor) else { return .failed(EBADF) }
        arrive(end)
        let error = end.incoming.popError()
        if error != 0 { return .failed(error) }
        guard !end.hasEndedOutput else { return .failed(EPIPE) }
        var count = min(wanted, capacity(of: end))
        guard count > 0 else { return .wantsOutput }
        if generator.chance(0.1) { count = Int.random(in: 1...count, using: &generator) }
        guard let bytes = read(count) else { return .failed(EIO) }
        guard !bytes.isEmpty else { return .ended }
        if let other = end.other {
            other.incoming.send(
                bytes, now: now + faults.delay(from: end.local, to: end.peer), using: &generator)
            expectNext(at: other)
        } else if end.incoming.hasEnded {
            // The peer is gone; the next call reports that.
            fail(end, EPIPE)
        }
        return .bytes(bytes.count)
    }
}
