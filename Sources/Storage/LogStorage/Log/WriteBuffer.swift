import MartletBytes
import MartletFiles

/// The newest written batches of a log, where they are only in memory and in the write-ahead log. They go to the
/// segment's file in one larger write.
struct WriteBuffer {
    /// A full buffer has so many bytes, or so many writes.
    private static let byteLimit: Int64 = 512 << 10
    private static let writeLimit = 512

    /// The base offset of the segment.
    private(set) var segment: Int64 = 0
    /// One for each write, without gaps.
    private(set) var patches: [PatchedFile.Patch] = []
    /// The first offset; only of use while the buffer is not empty.
    private(set) var startOffset: Int64 = 0
    private(set) var isFlushInFlight = false
    /// Whether the last flush has failed.
    private(set) var hasFailed = false
    /// How many patches the last flush has written.
    private var lastCount = 0

    var isEmpty: Bool { patches.isEmpty }
    var byteCount: Int { Int((patches.last?.end ?? 0) - (patches.first?.position ?? 0)) }

    /// Whether a write that ends at this position of the segment may be added.
    func hasSpace(upTo end: Int64, in segment: Int64) -> Bool {
        guard let start = patches.first?.position else { return true }
        return segment == self.segment && end - start <= WriteBuffer.byteLimit && patches.count < WriteBuffer.writeLimit
            && !hasFailed && !isFlushInFlight
    }

    mutating func add(_ batches: Slice, at position: Int64, in segment: Int64, offset: Int64) {
        precondition(patches.last?.end ?? position == position, "a buffer has no gap")
        if isEmpty {
            self.segment = segment
            startOffset = offset
            patches.reserveCapacity(lastCount)
        }
        patches.append(PatchedFile.Patch(position: position, bytes: batches))
    }

    mutating func beginFlush() {
        precondition(!isEmpty && !isFlushInFlight, "a buffer is flushed once at a time")
        isFlushInFlight = true
    }

    mutating func endFlush(isWritten: Bool) {
        precondition(isFlushInFlight, "no flush is under way")
        isFlushInFlight = false
        hasFailed = !isWritten
        if isWritten {
            lastCount = patches.count
            patches = []
        }
    }
}

/// The write of a log's buffer to its segment, for the shard or the blocking pool. It can be repeated.
public struct BufferFlush: Sendable {
    enum Target: Sendable {
        case file(any File)
        /// The flush opens the segment's file, and closes it again.
        case closedFile(LogLocation, segment: Int64)
    }

    let target: Target
    let patches: [PatchedFile.Patch]

    /// - Throws: if the file cannot be opened, or the write fails.
    public func perform() throws(FileError) {
        switch target {
        case .file(let file): try file.writeAll(patches)
        case .closedFile(let location, let segment):
            try location.openForWriting(segment: segment).writeAll(patches)
        }
    }
}
