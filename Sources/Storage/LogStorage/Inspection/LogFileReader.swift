import MartletBytes
import MartletFiles
import MartletRecords

/// Reads a log file from batch to batch as it stands, whatever is wrong with checksums and offsets.
///
/// The file's length is read once: batches that a broker appends meanwhile are not read.
public struct LogFileReader: ~Copyable {
    private let file: any File
    private let end: Int64
    private var buffer: MutableBuffer
    /// The position in the file of the first byte in `buffer`.
    private var bufferStart: Int64 = 0
    private var bufferCount = 0

    /// Where the next batch begins.
    public private(set) var position: Int64 = 0

    /// - Parameter replay: adds the batches that are only in the write-ahead log.
    /// - Throws: if the file cannot be opened.
    public init(_ path: String, _ fileSystem: any FileSystem, after replay: WriteAheadReplay? = nil) throws(FileError) {
        let file = try WriteAheadReplay.open(path, after: replay, fileSystem)
        end = try file.size()
        self.file = file
        buffer = MutableBuffer(uninitializedCount: 256 << 10)
    }

    /// The next batch, valid until the next call; nil at the end, and also if no whole batch follows, when `remaining`
    /// is above 0.
    ///
    /// - Throws: if the file cannot be read.
    public mutating func next() throws(FileError) -> RecordBatchView? {
        guard remaining >= RecordBatchHeader.size else { return nil }
        var bytes = try load(RecordBatchHeader.size)
        guard let header = try? RecordBatchHeader(bytes), header.totalSize <= remaining else { return nil }
        if bytes.count < header.totalSize { bytes = try load(header.totalSize) }
        guard let batch = try? RecordBatchView(bytes) else { return nil }
        position += Int64(header.totalSize)
        return batch
    }

    /// Bytes behind the batches that were returned.
    public var remaining: Int64 { end - position }

    /// At least `count` bytes from the position on, and all behind them that the buffer holds; fewer where the file
    /// ends.
    private mutating func load(_ count: Int) throws(FileError) -> UnsafeRawBufferPointer {
        if position < bufferStart || position + Int64(count) > bufferStart + Int64(bufferCount) {
            if buffer.count < count { buffer = MutableBuffer(uninitializedCount: count) }
            let wanted = Int(min(Int64(buffer.count), remaining))
            bufferCount = 0
            bufferStart = position
            bufferCount = try file.read(
                into: UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[..<wanted]), at: position)
        }
        return UnsafeRawBufferPointer(rebasing: buffer.bytes[Int(position - bufferStart)..<bufferCount])
    }
}
