import CMartletSystem
import Glibc

/// A connection that the driver of a simulation holds itself, between the steps: a peer without a loop.
public final class SimulatedSocket {
    private let simulation: Simulation
    private let process: SimulatedProcess
    private let descriptor: Int32
    /// The other side has finished sending, and all that it sent was received.
    public private(set) var hasEnded = false
    /// The connection broke, or was never made; an `errno` number.
    public private(set) var error: Int32?

    /// Begins to connect, as the process would.
    public init(_ simulation: Simulation, from process: SimulatedProcess, to address: SocketAddress) {
        self.simulation = simulation
        self.process = process
        descriptor = simulation.run(in: process) { simulation.network.connect(to: address) }
    }

    deinit { close() }

    public func close() { simulation.network.close(descriptor) }

    /// Whether bytes can be sent now.
    public var isWritable: Bool { simulation.network.events(descriptor) & EventPoll.output != 0 }

    /// Sends as much as the socket takes; how many bytes that was.
    public func send(_ bytes: [UInt8]) -> Int {
        guard isWritable, error == nil else { return 0 }
        var bytes = bytes
        let result = bytes.withUnsafeMutableBytes { room in
            var piece = iovec(iov_base: room.baseAddress, iov_len: room.count)
            return simulation.network.write(descriptor, &piece, 1)
        }
        return moved(result)
    }

    /// Takes up to `count` bytes of what has arrived.
    public func receive(_ count: Int = 64 << 10) -> [UInt8] {
        guard simulation.network.events(descriptor) & (EventPoll.input | EventPoll.trouble) != 0, error == nil else {
            return []
        }
        return [UInt8](unsafeUninitializedCapacity: count) { room, received in
            var piece = iovec(iov_base: room.baseAddress, iov_len: room.count)
            received = moved(simulation.network.read(descriptor, &piece, 1))
        }
    }

    private func moved(_ result: TransportResult) -> Int {
        switch result {
        case .bytes(let count): return count
        case .wantsInput, .wantsOutput: return 0
        case .ended: hasEnded = true
        case .failed(let code): error = code
        }
        return 0
    }
}
