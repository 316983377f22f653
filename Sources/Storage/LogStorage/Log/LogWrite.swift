import MartletBytes
import MartletFiles

/// One write of staged batches to one file, with what has to be done around it.
///
/// It borrows the staged batches, so it must be performed before the tick ends; an `OwnedLogWrite` need not.
public struct LogWrite {
    /// The offsets of the batches.
    public let offsets: Range<Int64>
    public let pieces: [UnsafeRawBufferPointer]
    let target: WriteTarget

    /// Performs the write, and opens or creates the files that it needs. After an error the file has its old length, so
    /// that no part of the write remains. If it cannot be cut back, the error of the cut is thrown.
    ///
    /// - Returns: what `Log.writeCompleted` has to be given.
    /// - Throws: if a file cannot be opened, or the batches or the index entries cannot be written.
    public func perform() throws(FileError) -> WriteResult { try target.write(pieces) }

    public var byteCount: Int { pieces.reduce(0) { $0 + $1.count } }
}

/// The same write with its own copy of the bytes, for the blocking pool and for clients that want to keep what was
/// written.
public struct OwnedLogWrite: Sendable {
    public let offsets: Range<Int64>
    /// Whole batches, in order.
    public let buffers: [Buffer]
    let target: WriteTarget

    /// As `LogWrite.perform`.
    ///
    /// - Throws: if a file cannot be opened, or the batches or the index entries cannot be written.
    public func perform() throws(FileError) -> WriteResult {
        // The pieces point into the buffers.
        defer { withExtendedLifetime(buffers) {} }
        return try target.write(buffers.map { buffer in buffer.withUnsafeBytes { $0 } })
    }

    public var byteCount: Int { buffers.reduce(0) { $0 + $1.count } }
}

/// What a write leaves to its log: the files that it has used, and the space that it has reserved.
public struct WriteResult: Sendable {
    let segmentFile: any File
    /// One for each of `WriteTarget.indexWrites`.
    var indexFiles: [any File] = []
    /// The position up to which the segment has disk space; nil if the write has reserved none.
    var reservedSize: Int64?
}

/// Where a write goes. A log makes it without a system call, so that a file system that hangs holds only the thread
/// that performs the write.
struct WriteTarget: Sendable {
    enum SegmentFile: Sendable {
        case open(any File)
        case closed
        /// The write creates the file.
        case missing(isFirstOfLog: Bool, areEarlierNamesDurable: Bool)
    }

    let location: LogLocation
    /// The base offset of the segment.
    let segment: Int64
    let file: SegmentFile
    let position: Int64
    /// The part of the file to reserve.
    let allocation: Range<Int64>?
    /// None, or those of the offset index, the time index, and perhaps the transaction index. `file` is nil if it is closed.
    let indexWrites: [(file: (any File)?, write: IndexWrite)]
    /// Recovery takes a gap behind the recovery point for damage, unless the directory has a marker.
    let createsGapMarker: Bool

    func write(_ pieces: [UnsafeRawBufferPointer]) throws(FileError) -> WriteResult {
        // The marker is durable before the gap is written. If one sync covered both:
        //
        // 1. A power loss before that sync keeps the batch behind the gap, but not the marker.
        // 2. Recovery has no checkpoint to compare with, so it keeps the batch. More batches are acknowledged.
        // 3. The next recovery has a checkpoint from before the gap, and cuts the log there.
        if createsGapMarker { try location.createMarker(LogFiles.gapMarker) }
        var result = WriteResult(segmentFile: try openSegment())
        do throws(FileError) {
            for (file, write) in indexWrites { result.indexFiles.append(try openIndex(at: write.path, file)) }
            result.reservedSize = reserveSpace(in: result.segmentFile)
            try result.segmentFile.writeAll(pieces, at: position)
            for (file, index) in zip(result.indexFiles, indexWrites) { try index.write.perform(on: file) }
        } catch {
            try rollBack(result)
            throw error
        }
        return result
    }

    private func openSegment() throws(FileError) -> any File {
        switch file {
        case .open(let file): return file
        case .closed: return try location.openForWriting(segment: segment)
        case .missing(_, let areEarlierNamesDurable):
            // After a power loss the name of this segment might exist without those of earlier ones, and the log would
            // seem to begin here.
            if !areEarlierNamesDurable { try location.fileSystem.syncDirectory(location.directory) }
            return try location.fileSystem.open(location.path(segment, .log), .replace)
        }
    }

    private func openIndex(at path: String, _ openFile: (any File)?) throws(FileError) -> any File {
        if let openFile { return openFile }
        return try location.fileSystem.open(path, .readWriteCreate)
    }

    /// Returns nil if no space was reserved. After an error the write itself may still succeed, or report it.
    private func reserveSpace(in file: any File) -> Int64? {
        guard let allocation else { return nil }
        do {
            try file.allocate(at: allocation.lowerBound, count: Int64(allocation.count))
            return allocation.upperBound
        } catch {
            return nil
        }
    }

    private func rollBack(_ result: WriteResult) throws(FileError) {
        try result.segmentFile.truncate(to: position)
        for (file, index) in zip(result.indexFiles, indexWrites) { try file.truncate(to: index.write.position) }
        // The segment before goes on, with offsets past the new file's name.
        if case .missing(isFirstOfLog: false, _) = file {
            try location.fileSystem.removeIfPresent(location.path(segment, .log))
        }
    }
}
