import BugInjection
import Bytes
import Files

/// The journal file to which batches are appended.
struct Journal {
    private let file: any File
    /// The position of the next frame, which is the end of the acknowledged data.
    private(set) var size: Int64

    /// Opens a journal that a scan has found intact up to the end of its last frame. Bytes after that are cut off. The
    /// last frame is written again: after a failed sync it may only be in the page cache, and a later sync would not
    /// write it.
    init(reopening path: String, scan: JournalScan, bytes: UnsafeRawBufferPointer, on fileSystem: any FileSystem)
        throws(FileError)
    {
        file = try fileSystem.open(path, .readWrite)
        size = Int64(scan.lastFrame.upperBound)
        if scan.tail != .none { try file.truncate(to: size) }
        try file.writeAll(
            [UnsafeRawBufferPointer(rebasing: bytes[scan.lastFrame])], at: Int64(scan.lastFrame.lowerBound))
        try file.sync()
    }

    /// Creates an empty journal, whose name is durable.
    init(creating header: FileHeader, in files: StoreFiles) throws(StoreError) {
        var writer = ByteWriter(capacity: FileHeader.size)
        header.encode(into: &writer)
        size = Int64(writer.count)
        file = try files.create(StoreFiles.journalName(header.offset), content: writer.bytes)
    }

    /// Appends a batch and makes it durable. Throws `disk` if the journal is unchanged, `stopped` if that is unknown.
    mutating func append(_ batch: JournalBatch) throws(StoreError) {
        var writer = ByteWriter(capacity: 1024)
        try Frame.encode(batch, into: &writer)
        do {
            try writer.withUnsafeBytes { (bytes) throws(FileError) in try file.writeAll([bytes], at: size) }
        } catch {
            guard error.isOutOfSpace else { throw .stopped(error) }
            try rollBack(after: error)
        }
        do { if !PlantedBug.journalNotSynced.isOn { try file.sync() } } catch { throw .stopped(error) }
        size += Int64(writer.count)
    }

    /// Cuts off a partly written frame, and syncs the cut. Otherwise the next frame could be followed by remains of
    /// this one.
    private func rollBack(after error: FileError) throws(StoreError) -> Never {
        do {
            try file.truncate(to: size)
            try file.sync()
        } catch {
            throw .stopped(error)
        }
        throw .disk(error)
    }
}
