/// The input of a connection. A frame stays where it was read until `compact`, so it is handed over without a copy.
struct FrameBuffer: ~Copyable {
    enum Next {
        case frame(UnsafeMutableRawBufferPointer)
        case incomplete
        case invalidLength(Int32)
    }

    private static let minimumBytes = 64 << 10
    private static let lengthBytes = 4

    private let maximumFrameSize: Int
    private var memory = UnsafeMutableRawBufferPointer.allocate(byteCount: minimumBytes, alignment: 8)
    /// The bytes that were read and not yet handed over.
    private var pending = 0..<0
    /// The size of the incomplete frame with its length, or 0 if that is not known yet.
    private var neededBytes = 0

    init(maximumFrameSize: Int) { self.maximumFrameSize = maximumFrameSize }

    deinit { memory.deallocate() }

    /// Where the next bytes go. It may be empty until `compact`.
    var freeSpace: UnsafeMutableRawBufferPointer { .init(rebasing: memory[pending.upperBound...]) }

    mutating func didRead(_ count: Int) { pending = pending.lowerBound..<pending.upperBound + count }

    mutating func next() -> Next {
        neededBytes = 0
        guard pending.count >= Self.lengthBytes else { return .incomplete }
        let length = Int32(bigEndian: memory.loadUnaligned(fromByteOffset: pending.lowerBound, as: Int32.self))
        guard length >= 0, length <= maximumFrameSize else { return .invalidLength(length) }
        let start = pending.lowerBound + Self.lengthBytes
        let end = start + Int(length)
        guard end <= pending.upperBound else {
            neededBytes = end - pending.lowerBound
            return .incomplete
        }
        pending = end..<pending.upperBound
        return .frame(.init(rebasing: memory[start..<end]))
    }

    var hasPartialFrame: Bool { !pending.isEmpty }

    /// Makes room for the incomplete frame. The frames that were handed over become invalid.
    mutating func compact() {
        if neededBytes > memory.count {
            // Responses to fetches differ a little in size, and should not each need new memory.
            resize(to: neededBytes + neededBytes / 4)
        } else if pending.lowerBound > 0 {
            movePending(to: memory)
        }
    }

    /// Frees the memory that large frames have left. The frames that were handed over become invalid.
    mutating func shrink() {
        if pending.isEmpty, memory.count > Self.minimumBytes { resize(to: Self.minimumBytes) }
    }

    private mutating func resize(to count: Int) {
        let resized = UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: 8)
        movePending(to: resized)
        memory.deallocate()
        memory = resized
    }

    private mutating func movePending(to destination: UnsafeMutableRawBufferPointer) {
        destination.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[pending]))
        pending = 0..<pending.count
    }
}
