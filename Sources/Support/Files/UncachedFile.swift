import Glibc

/// A file as the disk itself has it: reads bypass the page cache, and leave nothing in it. It is for one thread.
///
/// A few unreadable blocks among readable ones read as zeros. A bad sector then shows as a wrong checksum.
public final class UncachedFile: ReadOnlyFile, @unchecked Sendable {
    /// With more unreadable blocks in one read, the disk has failed as a whole.
    private static let maximumBadBlocks = 16

    private let base: any File
    private let expected: Range<Int64>
    private let buffer: AlignedBuffer
    /// The positions whose bytes are in `buffer`.
    private var loaded: Range<Int64> = 0..<0
    /// The bytes that were read from the disk.
    public private(set) var bytesRead: Int64 = 0

    /// - Parameter expected: the positions that will probably be read. They are read ahead, in pieces of up to 2 MiB.
    public init(_ base: any File, expecting expected: Range<Int64>) {
        self.base = base
        self.expected = expected
        buffer = AlignedBuffer(count: min(Self.roundedUp(expected.count) + Self.blockSize, AlignedBuffer.hugeSize))
    }

    public var path: String { base.path }

    /// - Throws: if the size of the underlying file cannot be read.
    public func size() throws(FileError) -> Int64 { try base.size() }

    /// - Throws: if the underlying file cannot be read.
    public func read(into target: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int {
        let end = position + Int64(target.count)
        var done = 0
        while done < target.count {
            let next = position + Int64(done)
            if !loaded.contains(next) { try load(next..<max(end, expected.upperBound)) }
            guard loaded.contains(next) else { break }
            let bytes = buffer.bytes[Int(next - loaded.lowerBound)..<loaded.count].prefix(target.count - done)
            UnsafeMutableRawBufferPointer(rebasing: target[done...]).copyMemory(from: .init(rebasing: bytes))
            done += bytes.count
        }
        return done
    }

    private static func roundedUp(_ count: Int) -> Int { (count + blockSize - 1) / blockSize * blockSize }

    /// Reads as many of the positions as the buffer holds.
    private func load(_ positions: Range<Int64>) throws(FileError) {
        let start = positions.lowerBound - positions.lowerBound % Int64(Self.blockSize)
        let wanted = Self.roundedUp(Int(positions.upperBound - start))
        let target = UnsafeMutableRawBufferPointer(rebasing: buffer.bytes.prefix(wanted))
        loaded = 0..<0
        let count: Int
        do {
            count = try base.readStored(into: target, at: start)
        } catch {
            guard error.code == EIO else { throw error }
            count = try readEachBlock(into: target, at: start)
        }
        loaded = start..<(start + Int64(count))
        bytesRead += Int64(count)
    }

    private func readEachBlock(into target: UnsafeMutableRawBufferPointer, at start: Int64) throws(FileError) -> Int {
        let count = min(target.count, Int(max(try base.size() - start, 0)))
        var badBlocks = 0
        for offset in stride(from: 0, to: count, by: Self.blockSize) {
            let block = UnsafeMutableRawBufferPointer(rebasing: target[offset..<(offset + Self.blockSize)])
            do {
                _ = try base.readStored(into: block, at: start + Int64(offset))
            } catch {
                badBlocks += 1
                let areFew = badBlocks <= Self.maximumBadBlocks && badBlocks * Self.blockSize < count
                guard error.code == EIO, areFew else { throw error }
                block.initializeMemory(as: UInt8.self, repeating: 0)
            }
        }
        return count
    }

    public func readCached(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) -> Int? { nil }
}
