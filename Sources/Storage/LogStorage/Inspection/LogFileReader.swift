import MartletBytes
import MartletFiles
import MartletRecords

/// Reads a log file from batch to batch as it stands, whatever is wrong with checksums and offsets.
///
/// The file's length is read once: batches that a broker appends meanwhile are not read.
public struct LogFileReader: ~Copyable {
    private var window: FileWindow

    /// Where the next batch begins.
    public private(set) var position: Int64 = 0

    /// - Parameter replay: adds the batches that are only in the write-ahead log.
    /// - Throws: if the file cannot be opened.
    public init(_ path: String, _ fileSystem: any FileSystem, after replay: WriteAheadReplay? = nil) throws(FileError) {
        let file = try WriteAheadReplay.open(path, after: replay, fileSystem)
        window = FileWindow(file, end: try file.size(), size: 256 << 10)
    }

    /// The next batch, valid until the next call; nil at the end, and also if no whole batch follows, when `remaining`
    /// is above 0.
    ///
    /// - Throws: if the file cannot be read.
    public mutating func next() throws(FileError) -> RecordBatchView? {
        guard remaining >= RecordBatchHeader.size else { return nil }
        var bytes = try window.load(RecordBatchHeader.size, at: position)
        guard let header = try? RecordBatchHeader(bytes), header.totalSize <= remaining else { return nil }
        if bytes.count < header.totalSize { bytes = try window.load(header.totalSize, at: position) }
        guard let batch = try? RecordBatchView(bytes) else { return nil }
        position += Int64(header.totalSize)
        return batch
    }

    /// Bytes behind the batches that were returned.
    public var remaining: Int64 { window.end - position }
}
