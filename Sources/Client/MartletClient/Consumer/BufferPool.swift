/// Keeps the memory of processed records for the next ones. The allocator would return large blocks to the kernel, and
/// getting their pages back took a quarter of a consumer's time.
struct BufferPool {
    private static let minimumBytes = 64 << 10

    /// How many bytes are kept at most.
    let limit: Int
    /// The oldest first.
    private var buffers: [[UInt8]] = []
    private var keptBytes = 0

    init(limit: Int) { self.limit = limit }

    /// A used array that has the capacity, and not twice as much.
    mutating func take(capacity: Int) -> [UInt8]? {
        guard let index = buffers.lastIndex(where: { (capacity..<2 * capacity).contains($0.capacity) }) else {
            return nil
        }
        keptBytes -= buffers[index].capacity
        return buffers.remove(at: index)
    }

    mutating func recycle(_ buffer: [UInt8]) {
        guard buffer.capacity >= Self.minimumBytes else { return }
        buffers.append(buffer)
        keptBytes += buffer.capacity
        while keptBytes > limit { keptBytes -= buffers.removeFirst().capacity }
    }
}
