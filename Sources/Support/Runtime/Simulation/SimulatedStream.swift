import Glibc
import MartletBytes
import MartletCollections

/// One direction of a simulated connection: what is under way, then what has arrived and was not read.
struct SimulatedStream {
    private enum Piece {
        case bytes([UInt8])
        case end
        /// The other side is gone without having read everything; an `errno` number.
        case failure(Int32)
    }

    private var underWay = Deque<(due: MonotonicTime, piece: Piece)>()
    private var lastDue = MonotonicTime.atOnce
    private var arrived: [UInt8] = []
    private var position = 0
    /// Bytes under way or not read.
    private(set) var pendingBytes = 0
    private(set) var hasEnded = false
    /// The error that is reported once to its reader or writer; 0 for none.
    private(set) var error: Int32 = 0

    var hasBytes: Bool { position < arrived.count }

    /// When more arrives.
    var nextArrival: MonotonicTime { underWay.isEmpty ? .distantFuture : underWay[0].due }

    mutating func popError() -> Int32 {
        defer { error = 0 }
        return error
    }

    // MARK: The writer's side

    /// Sends the bytes in pieces, each with its own delay.
    mutating func send(_ bytes: ArraySlice<UInt8>, now: MonotonicTime, using generator: inout SeededGenerator) {
        var rest = bytes
        while !rest.isEmpty {
            let count = generator.chance(0.7) ? rest.count : Int.random(in: 1...rest.count, using: &generator)
            add(.bytes(Array(rest.prefix(count))), now: now, using: &generator)
            rest = rest.dropFirst(count)
        }
        pendingBytes += bytes.count
    }

    mutating func end(now: MonotonicTime, using generator: inout SeededGenerator) {
        add(.end, now: now, using: &generator)
    }

    /// The reader may lose what it has not read, and what is under way.
    mutating func fail(_ code: Int32, now: MonotonicTime, using generator: inout SeededGenerator) {
        if generator.chance(0.5) { underWay.removeAll() }
        add(.failure(code), now: now, using: &generator)
    }

    private mutating func add(_ piece: Piece, now: MonotonicTime, using generator: inout SeededGenerator) {
        // From a microsecond to 8 ms.
        let delay = Interval.nanoseconds(1_000 << Int64.random(in: 0...13, using: &generator))
        lastDue = max(lastDue, now + delay)
        underWay.append((lastDue, piece))
    }

    // MARK: The reader's side

    /// Receives what has arrived by now. Returns whether that was something.
    mutating func arrive(by now: MonotonicTime) -> Bool {
        guard nextArrival <= now else { return false }
        while !underWay.isEmpty, underWay[0].due <= now, let piece = underWay.popFirst()?.piece {
            switch piece {
            case .bytes(let bytes): arrived += bytes
            case .end: hasEnded = true
            case .failure(let code):
                error = code
                hasEnded = true
                drop()
            }
        }
        return true
    }

    private mutating func drop() {
        arrived = []
        position = 0
        pendingBytes = 0
    }

    mutating func read(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        let count = min(buffer.count, arrived.count - position)
        guard count > 0 else { return 0 }
        arrived.withUnsafeBytes {
            buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[position..<position + count]))
        }
        position += count
        pendingBytes -= count
        if position == arrived.count {
            arrived.removeAll(keepingCapacity: true)
            position = 0
        }
        return count
    }
}
