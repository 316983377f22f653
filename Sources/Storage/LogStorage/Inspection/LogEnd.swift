import MartletBytes
import MartletFiles
import MartletRecords

/// Where the log in a partition's directory will end after the next start of its broker. Nothing is changed to find
/// that out.
public struct LogEnd: Sendable {
    /// The offset after the last record.
    public private(set) var offset: Int64 = 0
    /// The base offset of the first segment. A checkpoint may let the log start behind it.
    public private(set) var firstSegmentOffset: Int64 = 0
    /// What a `StartMarker` or the marker of a restart says.
    private var markedStart: Int64?
    private var cache = LeaderEpochCache()

    /// The leader epochs that have records in the log, the oldest first.
    public var epochs: [(epoch: LeaderEpoch, startOffset: Int64)] { cache.entries.map { ($0.epoch, $0.startOffset) } }

    /// Reads the log from the segment with the recovery point on. No broker may have it open.
    ///
    /// - Parameters:
    ///   - recoveryPoint: the offset up to which the log is known to be durable; nil if no checkpoint has it. Damage
    ///     below it is skipped; damage behind it ends the log.
    ///   - replay: that of the log directory, if it has a write-ahead log.
    /// - Throws: if the directory or a file cannot be read.
    public init(
        of directory: String, recoveryPoint: Int64?, _ fileSystem: any FileSystem, after replay: WriteAheadReplay? = nil
    ) throws(FileError) {
        let names = try fileSystem.list(directory)
        if let restart = names.compactMap(LogFiles.restartOffset).last {
            firstSegmentOffset = restart
            markedStart = restart
            offset = restart
            return
        }
        markedStart = names.compactMap(StartMarker.parse).last?.localStartOffset
        let bases = names.compactMap(LogFiles.parse).filter { $0.kind == .log }.map(\.offset)
        guard let lastBase = bases.last else { return }
        firstSegmentOffset = bases[0]
        let durable = recoveryPoint ?? lastBase
        let first = bases.lastIndex { $0 <= durable } ?? 0
        offset = bases[first]
        // The file may know epochs whose records were lost, or deleted.
        if first > 0, let stored = try fileSystem.readAll("\(directory)/\(LogFiles.leaderEpochCheckpoint)") {
            cache = LeaderEpochCache.decode(stored) ?? cache
            cache.truncate(from: offset)
        }
        // A segment that begins too early is left over from a reverted roll.
        for base in bases[first...] where base >= offset {
            guard base == offset else { return }
            let file = try WriteAheadReplay.open(LogFiles.path(directory, base, .log), after: replay, fileSystem)
            let size = try file.size()
            do throws(ReadFailure) {
                try walk(file, size: size, durable: durable)
            } catch .file(let error) {
                throw error
            } catch {
                return
            }
        }
    }

    /// Where the log starts. The first segment counts only if no start is stored, because a missing file is no deletion.
    ///
    /// - Parameter checkpointed: what the log start checkpoint says; nil if it does not name this log.
    public func start(checkpointed: Int64?) -> Int64 {
        [checkpointed, markedStart].compactMap { $0 }.max() ?? firstSegmentOffset
    }

    /// - Throws: `damaged` where the log ends.
    private mutating func walk(_ file: any File, size: Int64, durable: Int64) throws(ReadFailure) {
        var start: Int64 = 0
        while start < size {
            do {
                return try walk(file, from: start, to: size, durable: durable)
            } catch .damaged(let position, let expected) where expected < durable {
                let search = BatchSearch(file: file, end: size, offsets: expected..<Int64.max, recoveryPoint: durable)
                let next = try search.batch(afterDamageAt: position)
                offset = next?.header.baseOffset ?? expected
                start = next?.position ?? size
            }
        }
    }

    private mutating func walk(_ file: any File, from start: Int64, to end: Int64, durable: Int64) throws(ReadFailure) {
        var walker = BatchWalker(
            file, .blocking, from: start, to: end, expectedOffset: offset, window: BatchWalker.contentWindow)
        while let header = try walker.next() {
            if header.nextOffset > durable, try !walker.isChecksumValid(header) { throw walker.damaged }
            cache.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: header.baseOffset)
            offset = header.nextOffset
        }
    }
}

extension LogEnd {
    /// Whether a log ends before an offset without any sign of damage: its last segments are missing, or the last one was cut
    /// between two batches. It reads only the headers behind the last index entry. No broker may have the log open.
    ///
    /// - Throws: if the directory or a file cannot be read.
    public static func isBefore(_ offset: Int64, in directory: String, _ fileSystem: any FileSystem) throws(FileError)
        -> Bool
    {
        let names = try fileSystem.list(directory)
        if names.contains(where: { LogFiles.restartOffset($0) != nil }) { return false }
        let files = names.compactMap(LogFiles.parse)
        guard let base = files.last(where: { $0.kind == .log })?.offset else { return true }
        guard base < offset else { return false }
        let file = try fileSystem.open(LogFiles.path(directory, base, .log), .read)
        let size = try file.size()
        var start: Int64 = 0
        if files.contains(where: { $0.kind == .offsetIndex && $0.offset == base }) {
            let indexed = try lastIndexedPosition(in: LogFiles.path(directory, base, .offsetIndex), fileSystem)
            if indexed < size { start = indexed }
        }
        var walker = BatchWalker(file, .blocking, from: start, to: size, expectedOffset: base)
        do throws(ReadFailure) {
            while let header = try walker.next() {
                if header.nextOffset >= offset { return false }
            }
            return true
        } catch .file(let error) {
            throw error
        } catch {
            // Recovery keeps the offsets of damaged batches, and other replicas repair them.
            return false
        }
    }

    /// The position in the last entry of an offset index; 0 if it has no entry.
    private static func lastIndexedPosition(in path: String, _ fileSystem: any FileSystem) throws(FileError) -> Int64 {
        let file = try fileSystem.open(path, .read)
        let entrySize = Int64(OffsetIndexEntry.size)
        let entryCount = try file.size() / entrySize
        guard entryCount > 0 else { return 0 }
        let entry = MutableBuffer(uninitializedCount: OffsetIndexEntry.size)
        do throws(ReadFailure) {
            let count = try file.read(into: entry.bytes, at: (entryCount - 1) * entrySize, .blocking)
            guard count == entry.count else { return 0 }
            return Int64(OffsetIndexEntry(UnsafeRawBufferPointer(entry.bytes)).position)
        } catch .file(let error) {
            throw error
        } catch {
            return 0
        }
    }
}
