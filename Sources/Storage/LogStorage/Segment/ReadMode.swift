import MartletBytes
import MartletFiles

/// Whether a read may wait for the disk.
enum ReadMode: Sendable {
    /// On a shard: only what is in memory.
    case cached
    /// On the blocking pool.
    case blocking
}

/// Why a segment could not serve a read.
enum ReadFailure: Error, Equatable {
    /// The data is not in memory: repeat the query with a blocking read.
    case needsDisk
    /// The read goes on past the end of a `SegmentSet.subset`: repeat the query with all segments.
    case needsAllSegments
    case file(FileError)
    /// No valid batch begins at this position. The next one should have had `expectedOffset` or a later offset.
    case damaged(position: Int64, expectedOffset: Int64)
    /// An index does not fit its log.
    case badIndex
}

extension File {
    /// Reads until the buffer is full or the file ends.
    func read(
        into buffer: UnsafeMutableRawBufferPointer, at position: Int64, _ mode: ReadMode
    ) throws(ReadFailure) -> Int {
        let count: Int?
        do {
            switch mode {
            case .blocking: count = try read(into: buffer, at: position)
            case .cached: count = try readCached(into: buffer, at: position)
            }
        } catch {
            throw .file(error)
        }
        guard let count else { throw .needsDisk }
        return count
    }
}

extension File {
    /// Copies bytes into another file, where they lie `shift` bytes further on. Blocks.
    ///
    /// - Returns: the end of what was copied, which is before that of `positions` if this file is shorter.
    func copy(_ positions: Range<Int64>, to target: any File, shift: Int64 = 0) throws(FileError) -> Int64 {
        let window = MutableBuffer(uninitializedCount: min(positions.count, 1 << 20))
        var position = positions.lowerBound
        while position < positions.upperBound {
            let part = UnsafeMutableRawBufferPointer(
                rebasing: window.bytes.prefix(Int(positions.upperBound - position)))
            let count = try read(into: part, at: position)
            guard count > 0 else { break }
            try target.writeAll([UnsafeRawBufferPointer(rebasing: part[..<count])], at: position + shift)
            position += Int64(count)
        }
        return position
    }
}
