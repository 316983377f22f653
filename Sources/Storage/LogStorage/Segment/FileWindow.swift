import MartletBytes
import MartletFiles
import MartletRecords

/// A buffer that holds a part of a file, so that reading many small batches takes few system calls.
///
/// A `load` returns at least `count` bytes from `position` on, and all behind them that the buffer holds. It returns fewer
/// where the file ends. The bytes are valid until the next `load`.
struct FileWindow: ~Copyable {
    private let file: any File
    /// No byte from this position on is read.
    let end: Int64
    /// The usual size of the buffer, in bytes.
    let size: Int
    private var buffer: MutableBuffer
    /// The position in the file of the first byte in `buffer`.
    private var start: Int64 = 0
    private var loadedCount = 0
    /// The bytes that `load(_:at:)` has read from the file.
    private(set) var bytesRead = 0

    init(_ file: any File, end: Int64, size: Int) {
        self.file = file
        self.end = end
        self.size = size
        buffer = MutableBuffer(uninitializedCount: size)
    }

    /// Waits for the disk if need be. For more than `size` bytes, the buffer grows until the next read.
    mutating func load(_ count: Int, at position: Int64) throws(FileError) -> UnsafeRawBufferPointer {
        if !holds(count, at: position) {
            let reach = max(size, count)
            if buffer.count != reach { buffer = MutableBuffer(uninitializedCount: reach) }
            let target = move(to: position, reach: reach)
            loadedCount = try file.read(into: target, at: position)
            bytesRead += loadedCount
        }
        return bytes(from: position)
    }

    /// If the buffer lacks the bytes, this reads up to `reach` bytes, which must not be more than `size`.
    mutating func load(
        _ count: Int, at position: Int64, reach: Int, mode: ReadMode
    ) throws(ReadFailure) -> UnsafeRawBufferPointer {
        if !holds(count, at: position) {
            let target = move(to: position, reach: reach)
            loadedCount = try file.read(into: target, at: position, mode)
        }
        return bytes(from: position)
    }

    /// Computes a batch's checksum, which covers all bytes from its attributes on. nil if the file is too short.
    mutating func checksum(ofBatchAt positions: Range<Int64>, mode: ReadMode) throws(ReadFailure) -> UInt32? {
        var checksum: UInt32 = 0
        var next = positions.lowerBound + Int64(RecordBatchHeader.Position.attributes)
        while next < positions.upperBound {
            let bytes = try load(1, at: next, reach: size, mode: mode)
            guard !bytes.isEmpty else { return nil }
            let count = min(bytes.count, Int(positions.upperBound - next))
            checksum = CRC32C.extending(checksum, with: UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            next += Int64(count)
        }
        return checksum
    }

    @inline(__always)
    private func holds(_ count: Int, at position: Int64) -> Bool {
        position >= start && position + Int64(count) <= start + Int64(loadedCount)
    }

    /// Returns the memory to read into. The window is empty until then, so that a failed read leaves no stale bytes.
    @inline(__always)
    private mutating func move(to position: Int64, reach: Int) -> UnsafeMutableRawBufferPointer {
        start = position
        loadedCount = 0
        let count = Int(min(Int64(reach), end - position))
        return UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[..<count])
    }

    @inline(__always)
    private func bytes(from position: Int64) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: buffer.bytes[Int(position - start)..<loadedCount])
    }
}
