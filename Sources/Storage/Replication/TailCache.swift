public import MartletBytes
import MartletCollections

/// The newest batches of a shard's partitions in memory, for consumers that read at the end of their logs: they share
/// one copy, and no file is read for them.
///
/// Batches are kept only for partitions that are read at their end: each such read keeps the next `readerLife` writes.
/// All partitions share one capacity, and the oldest batches are dropped first.
public final class TailCache {
    static let readerLife = 64

    /// Bytes.
    public let capacity: Int
    public private(set) var byteCount = 0
    /// Reads that were served from memory.
    public private(set) var hits: UInt64 = 0
    /// The tail that owns each group of batches, the oldest group first. A tail drops its groups in this order.
    private var order: Deque<Tail> = []
    /// Entries of `order` whose group is already gone.
    private var clearedCount = 0

    public init(capacity: Int) { self.capacity = capacity }

    public func makeTail() -> Tail { Tail(self) }

    fileprivate func hit() { hits += 1 }

    fileprivate func kept(_ group: TailGroup, by tail: Tail) {
        byteCount += group.cost
        order.append(tail)
        while byteCount > capacity, let oldest = order.popFirst() { dropFirst(of: oldest) }
    }

    private func dropFirst(of tail: Tail) {
        if let group = tail.dropFirst() { byteCount -= group.cost } else { clearedCount -= 1 }
    }

    fileprivate func cleared(_ groups: Deque<TailGroup>) {
        byteCount -= groups.reduce(0) { $0 + $1.cost }
        clearedCount += groups.count
        guard clearedCount > 64, clearedCount > order.count / 2 else { return }
        var kept: Deque<Tail> = []
        for tail in order where !tail.forgetCleared() { kept.append(tail) }
        order = kept
        clearedCount = 0
    }

    /// The newest written batches of one partition, without a gap. Empty while no consumer reads at the end of the log.
    public final class Tail {
        private let cache: TailCache
        private var groups: Deque<TailGroup> = []
        /// Entries in the cache's `order` that stand for groups which this tail has cleared.
        private var cleared = 0
        private var writesLeft = 0

        fileprivate init(_ cache: TailCache) { self.cache = cache }

        /// Whether the next write is to be kept.
        public var isWanted: Bool { writesLeft > 0 }

        /// A reader has come to the end of the log, and waits for more.
        public func visited() { writesLeft = TailCache.readerLife }

        /// Batches were written at the end of the log. `buffers` hold them in order; nil if there is no copy in memory.
        public func written(_ offsets: Range<Int64>, in buffers: [Buffer]?) {
            if writesLeft > 0 { writesLeft -= 1 }
            guard writesLeft > 0, let buffers else { return clear() }
            if let last = groups.last, last.offsets.upperBound != offsets.lowerBound { clear() }
            for index in buffers.indices {
                let end = index + 1 < buffers.count ? TailGroup.start(of: buffers[index + 1]) : offsets.upperBound
                let group = TailGroup(buffer: buffers[index], end: end)
                groups.append(group)
                cache.kept(group, by: self)
            }
        }

        /// Forgets all batches.
        public func clear() {
            guard !groups.isEmpty else { return }
            let gone = groups
            groups.removeAll()
            cleared += gone.count
            cache.cleared(gone)
        }

        /// Removes the group of the tail's oldest entry in the cache's `order`; nil if it was cleared before.
        fileprivate func dropFirst() -> TailGroup? {
            forgetCleared() ? nil : groups.popFirst()
        }

        fileprivate func forgetCleared() -> Bool {
            guard cleared > 0 else { return false }
            cleared -= 1
            return true
        }

        /// Whole batches from the one that holds `offset` on; nil if they are not in memory and must be read from the
        /// log.
        ///
        /// - Parameters:
        ///   - maximumBytes: the most that is returned, but for the first batch when `atLeastOneBatch`.
        ///   - upTo: the offset at which the reader has to stop.
        public func read(
            from offset: Int64, maximumBytes: Int, upTo: Int64, atLeastOneBatch: Bool
        ) -> TailRead? {
            var index = groups.count - 1
            guard index >= 0, offset >= groups[0].offsets.lowerBound, offset < groups[index].offsets.upperBound else {
                return nil
            }
            while groups[index].offsets.lowerBound > offset { index -= 1 }
            var read = TailRead()
            while index < groups.count, groups[index].offsets.lowerBound < upTo {
                let group = groups[index]
                let part = group.part(
                    from: offset, upTo: upTo, maximumBytes: maximumBytes - read.byteCount,
                    atLeastOneBatch: atLeastOneBatch && read.slices.isEmpty)
                guard let part, part.slice.count > 0 else { break }
                read.append(part.slice)
                guard part.isToEnd else { break }
                index += 1
            }
            visited()
            guard read.byteCount > 0 else { return nil }
            cache.hit()
            return read
        }
    }
}

/// Record batches that were read from memory.
public struct TailRead: Sendable {
    public private(set) var slices: [Slice] = []
    public private(set) var byteCount = 0

    fileprivate mutating func append(_ slice: Slice) {
        if slices.isEmpty { slices = [slice] } else { slices.append(slice) }
        byteCount += slice.count
    }
}

extension TailRead {
    /// Reads from verified batches that end at the offset `end`, as `TailCache.Tail.read` does.
    public init?(
        _ batches: Buffer, end: Int64, from offset: Int64, maximumBytes: Int, upTo: Int64, atLeastOneBatch: Bool
    ) {
        let group = TailGroup(buffer: batches, end: end)
        let part = group.part(from: offset, upTo: upTo, maximumBytes: maximumBytes, atLeastOneBatch: atLeastOneBatch)
        guard let part else { return nil }
        self.init()
        append(part.slice)
    }
}

/// The batches of one write.
private struct TailGroup {
    /// The bytes of the buffer's object and of the entries in the two queues. They exceed those of a small batch.
    private static let overhead = 128

    let buffer: Buffer
    let offsets: Range<Int64>

    /// The approximate size in memory, in bytes.
    var cost: Int { buffer.count + TailGroup.overhead }

    init(buffer: Buffer, end: Int64) {
        self.buffer = buffer
        let start = TailGroup.start(of: buffer)
        precondition(start < end, "a write has a batch")
        offsets = start..<end
    }

    static func start(of buffer: Buffer) -> Int64 { buffer.withUnsafeBytes { BatchBounds($0, at: 0).baseOffset } }

    /// The batches between two offsets, and whether they are all that the group has from the first on.
    func part(
        from offset: Int64, upTo: Int64, maximumBytes: Int, atLeastOneBatch: Bool
    ) -> (slice: Slice, isToEnd: Bool)? {
        if offset <= offsets.lowerBound, offsets.upperBound <= upTo, buffer.count <= maximumBytes {
            return (buffer.all, true)
        }
        return buffer.withUnsafeBytes { bytes in
            var position = 0
            var start: Int?
            while position < bytes.count {
                let batch = BatchBounds(bytes, at: position)
                if batch.nextOffset > upTo { break }
                if batch.nextOffset > offset {
                    let size = position + batch.size - (start ?? position)
                    if size > maximumBytes, !(start == nil && atLeastOneBatch) { break }
                    if start == nil { start = position }
                }
                position += batch.size
            }
            guard let start else { return nil }
            return (Slice(buffer: buffer, offset: start, count: position - start), position == bytes.count)
        }
    }
}

/// Where a batch that this process has written begins and ends.
private struct BatchBounds {
    let baseOffset: Int64
    let nextOffset: Int64
    /// Bytes.
    let size: Int

    init(_ bytes: UnsafeRawBufferPointer, at position: Int) {
        baseOffset = Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: position, as: Int64.self))
        size = 12 + Int(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: position + 8, as: Int32.self)))
        nextOffset =
            baseOffset + 1
            + Int64(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: position + 23, as: Int32.self)))
        precondition(size > 12 && position + size <= bytes.count, "a written batch is whole")
    }
}
