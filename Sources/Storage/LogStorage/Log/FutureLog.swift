import MartletFiles
import MartletRecords

/// Copies a log to another log directory while it is in use. Each `pass` copies what was added since the one before;
/// `finish`, after the log was closed, completes the copy and makes it durable. For the blocking pool.
public struct FutureLog: Sendable {
    /// The end of the written batches in a log's files.
    public struct Position: Sendable, Equatable {
        let activeSegment: Int64
        let activeBytes: Int64
    }

    private let source: String
    /// The temporary directory of the copy, which is renamed once the copy is complete.
    public let directory: String
    private let fileSystem: any FileSystem
    /// The size and time of each segment's file when it was copied completely.
    private var copied: [String: FileStatus] = [:]
    /// The segment that was active during the last pass, and how much of it is copied.
    private var growing: (name: String, bytes: Int64)?
    /// A sealed segment that the last pass copied only in part.
    private var part: (name: String, status: FileStatus, bytes: Int64)?
    /// Whether the last pass copied everything up to its position.
    public private(set) var isCaughtUp = false
    /// The segments that `verifyNextSegment` has yet to compare; nil before its first call.
    private var unverified: [String]?

    /// Bytes of records copied so far.
    public private(set) var bytes: Int64 = 0

    /// - Parameter directory: made by the first pass; must not exist.
    public init(of source: String, to directory: String, _ fileSystem: any FileSystem) {
        self.source = source
        self.directory = directory
        self.fileSystem = fileSystem
    }

    /// Copies batches up to the position, or until `limit` bytes were copied.
    ///
    /// - Returns: the number of bytes copied.
    /// - Throws: if the source cannot be read, or the copy cannot be written or synced.
    public mutating func pass(to position: Position, atMost limit: Int64 = .max) throws(FileError) -> Int64 {
        try fileSystem.createDirectory(directory)
        let before = bytes
        isCaughtUp = true
        for name in try segmentNames() {
            guard let (base, _) = LogFiles.parse(name), base <= position.activeSegment else { continue }
            let end = base == position.activeSegment ? position.activeBytes : nil
            guard try copyPart(of: name, upTo: end, atMost: limit - (bytes - before)) else {
                isCaughtUp = false
                break
            }
        }
        return bytes - before
    }

    /// Copies a segment, or at most `limit` bytes of it. Returns whether the segment is complete.
    private mutating func copyPart(of name: String, upTo end: Int64?, atMost limit: Int64) throws(FileError) -> Bool {
        guard let status = try fileSystem.status("\(source)/\(name)") else { return true }
        if end == nil, copied[name] == status { return true }
        let start = validCopiedBytes(in: name, status, isGrowing: end != nil)
        guard (end ?? status.size) - start > limit else {
            try copyRecords(name, upTo: end)
            return true
        }
        guard limit > 0, let count = try copyRange(of: name, from: start, upTo: start + limit) else { return false }
        bytes += count
        if end == nil { part = (name, status, start + count) } else { growing = (name, start + count) }
        return false
    }

    /// The number of bytes at the beginning of a segment's copy that are still right.
    private func validCopiedBytes(in name: String, _ status: FileStatus, isGrowing: Bool) -> Int64 {
        if isGrowing, let growing, growing.name == name { return growing.bytes }
        if let part, part.name == name, part.status == status { return part.bytes }
        return 0
    }

    /// Whether all segments that were copied before the first `verifyNextSegment` have been compared.
    public var isVerified: Bool { unverified?.isEmpty ?? false }

    /// Reads the copy of one segment back from its disk. The next pass copies it again if it differs from the original, or
    /// cannot be read. A move can take hours, and it ends by deleting what may be the only other copy.
    public mutating func verifyNextSegment() {
        var sizes = copied.mapValues(\.size)
        if let growing, sizes[growing.name] == nil { sizes[growing.name] = growing.bytes }
        if unverified == nil { unverified = sizes.keys.sorted() }
        let next = unverified?.popLast()
        guard let name = next, (try? isCopyEqual(name, upTo: sizes[name] ?? 0)) != true else { return }
        copied[name] = nil
        if growing?.name == name { growing = nil }
        if part?.name == name { part = nil }
    }

    private func isCopyEqual(_ name: String, upTo size: Int64) throws(FileError) -> Bool {
        let original = try fileSystem.open("\(source)/\(name)", .read)
        let copy = try fileSystem.open("\(directory)/\(name)", .read)
        let step = 1 << 20
        for position in stride(from: 0, to: size, by: step) {
            let count = min(step, Int(size - position))
            let expected = try original.withStoredBytes(at: position, count: count, CRC32C.of)
            guard try copy.withStoredBytes(at: position, count: count, CRC32C.of) == expected else { return false }
        }
        return true
    }

    /// Copies the rest of a log that is closed, and makes the copy durable.
    ///
    /// - Throws: if the source cannot be read, or the copy cannot be written or synced.
    public mutating func finish() throws(FileError) {
        try fileSystem.createDirectory(directory)
        let segments = try segmentNames()
        for name in segments { try copyRecords(name, upTo: nil, isLast: name == segments.last) }
        var kept = Set(segments)
        for name in try fileSystem.list(source) where FutureLog.isOfLog(name) && !kept.contains(name) {
            if try copyRange(of: name, from: 0, upTo: nil) != nil { kept.insert(name) }
        }
        for name in try fileSystem.list(directory) where !kept.contains(name) {
            try fileSystem.removeFile("\(directory)/\(name)")
        }
        try fileSystem.syncDirectory(directory)
    }

    /// Removes what was copied.
    ///
    /// - Throws: if a file cannot be removed.
    public func abandon() throws(FileError) {
        if try fileSystem.status(directory) != nil { try fileSystem.removeDirectory(directory) }
    }

    private func segmentNames() throws(FileError) -> [String] {
        try fileSystem.list(source).filter { LogFiles.parse($0)?.kind == .log }
    }

    private static func isOfLog(_ name: String) -> Bool {
        LogFiles.parse(name) != nil || StartMarker.parse(name) != nil || LogFiles.rebuildOffset(name) != nil
            || LogFiles.upgradeOffset(name) != nil || name.hasSuffix(LogFiles.cutSuffix)
            || [
                LogFiles.leaderEpochCheckpoint, LogFiles.transactionChecksums, LogFiles.partitionMetadata,
                LogFiles.gapMarker, LogFiles.lostSummaryMarker, LogFiles.compactedSegments, LogFiles.offsetChecksums,
            ].contains(name)
    }

    /// Copies a segment. The active one is continued where the last pass stopped. Any other is copied again if its size
    /// or time has changed, since compaction may have replaced it.
    private mutating func copyRecords(_ name: String, upTo limit: Int64?, isLast: Bool = false) throws(FileError) {
        guard let status = try fileSystem.status("\(source)/\(name)") else { return }
        if limit == nil, !isLast, copied[name] == status { return }
        let start = validCopiedBytes(in: name, status, isGrowing: limit != nil || isLast)
        guard let count = try copyRange(of: name, from: start, upTo: limit) else { return }
        bytes += count
        if let limit {
            growing = (name, limit)
        } else {
            copied[name] = status
        }
    }

    /// Copies bytes of a file to the same place in its copy, and ends the copy there. nil if the file is gone, as those
    /// of deleted segments may be.
    private func copyRange(of name: String, from start: Int64, upTo limit: Int64?) throws(FileError) -> Int64? {
        let input: any File
        do throws(FileError) {
            input = try fileSystem.open("\(source)/\(name)", .read)
        } catch {
            if error.isMissing { return nil }
            throw error
        }
        let output = try fileSystem.open("\(directory)/\(name)", .readWriteCreate)
        let end = min(try input.size(), limit ?? Int64.max)
        let position = try input.copy(start..<max(start, end), to: output)
        try output.truncate(to: position)
        // The kernel may forget a failed write once the file is closed, so `finish` could not make up for this.
        try output.sync()
        return position - start
    }
}

extension Log {
    /// The end of the written batches, for a `FutureLog`.
    public var copyPosition: FutureLog.Position {
        let growing = segments.segments.first { !$0.isSealed } ?? segments.active
        return FutureLog.Position(activeSegment: growing.baseOffset, activeBytes: storedSize(of: growing))
    }

    /// Whether nothing is staged, being written or synced, every append was acknowledged, and every logged write is
    /// released: the log may be closed.
    public var isAtRest: Bool {
        staged.isEmpty && !isWriteInFlight && !syncState.isSyncInFlight && !isTruncating
            && (acknowledgeableOffset == logEndOffset && !hasLoggedWrites || failure != nil)
    }
}
