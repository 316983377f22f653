import BugInjection
import Bytes
import Files
import WriteAheadLog

/// Writes that become durable in the directory's write-ahead log, and are synced in their segments later.
extension Log {
    /// Whether the write-ahead log can make the next write durable. The first write to a segment is synced directly, so a replay never
    /// has to create a file.
    public var canLogNextWrite: Bool {
        guard !staged.isEmpty, failure == nil, configuration.flushMessages <= 1 else { return false }
        return staged[0].position > 0 && !syncState.writeAhead.needsDirectSync && (hasGaps || !staged[0].hasGap)
    }

    /// Bytes that were logged since the last sync of the segments began.
    public var unsyncedLoggedBytes: Int64 { syncState.writeAhead.unsyncedBytes }

    /// Whether a write that was not logged waits for its sync.
    public var hasUnloggedWrites: Bool { syncState.writeAhead.loggedEnd(from: durableOffset) < writtenOffset }

    /// Encodes the next write as an entry, whose last `nextWriteBytes` bytes are its batches. Returns their offsets.
    public func encodeNextWrite(as id: PartitionKey, into writer: inout ByteWriter) -> Range<Int64> {
        let offsets = nextWriteOffsets
        WriteAheadEntry.beginWrite(
            id, endOffset: offsets.upperBound, segment: staged[0].segment, position: staged[0].position,
            length: Int(staged[0].byteCount), into: &writer)
        for piece in staged[0].pieces { writer.write(piece) }
        return offsets
    }

    /// The write with these offsets is durable in the write-ahead log.
    public func writeConfirmed(_ offsets: Range<Int64>) { syncState.writeConfirmed(offsets) }

    /// The write-ahead log had no space for the write with these offsets. A sync is due.
    public func writeRefused(_ offsets: Range<Int64>) {
        if PlantedBug.refusedWriteConfirmed.isOn { writeConfirmed(offsets) } else { syncState.writeAhead.refused() }
    }

    // MARK: Releases

    /// Whether a replay might change the log's files, or a release is under way.
    public var hasLoggedWrites: Bool { !syncState.writeAhead.isEmpty }

    /// Makes a sync due for all writes that were logged so far.
    public func requestSyncOfLoggedWrites() { syncState.writeAhead.requestSync() }

    /// Whether the sync that `requestSyncOfLoggedWrites` has asked for is not done yet.
    public var awaitsSync: Bool { syncState.writeAhead.syncTarget > syncedOffset && !isRetired }

    /// The offset up to which logged writes can be released now; nil if there are none. `endRelease` must follow.
    public func beginRelease() -> Int64? {
        let offset = isRetired ? .max : PlantedBug.releasedBeforeSync.isOn ? writtenOffset : syncedOffset
        return syncState.writeAhead.beginRelease(upTo: offset) ? offset : nil
    }

    /// - Parameter isDurable: false if the write-ahead log had no space for the release.
    public func endRelease(upTo offset: Int64, isDurable: Bool) {
        syncState.writeAhead.endRelease(upTo: offset, isDurable: isDurable)
    }
}

// MARK: - The buffer

extension Log {
    /// The first offset of the batches that are not in their segment's file yet; nil if there are none.
    public var bufferedOffset: Int64? { buffer.isEmpty ? nil : buffer.startOffset }

    public var bufferedBytes: Int { buffer.byteCount }

    /// Whether everything that is staged can go into the buffer, by `bufferStaged`.
    ///
    /// The space in the segment is reserved first: these batches are acknowledged before they are written there.
    ///
    /// - Parameter now: milliseconds since 1970.
    public func prepareBuffering(now: Int64) -> Bool {
        guard staged.count == 1, !isWriteInFlight, canLogNextWrite, syncState.isSyncInFlight || !isSyncDue(now: now),
            buffer.hasSpace(upTo: staged[0].end, in: staged[0].segment)
        else { return false }
        return segments.active.prepareBuffering(upTo: staged[0].end)
    }

    /// Completes the next write without touching the file.
    ///
    /// - Parameters:
    ///   - batches: its bytes, in the entry that `encodeNextWrite` has made.
    ///   - now: milliseconds since 1970.
    public func bufferStaged(_ batches: Slice, now: Int64) {
        precondition(batches.count == staged[0].byteCount && !isWriteInFlight, "the entry is that of the next write")
        buffer.add(batches, at: staged[0].position, in: staged[0].segment, offset: writtenOffset)
        isWriteInFlight = true
        writeCompleted(now: now, isLogged: true)
    }

    /// The write of the buffer to the file; nil if it is empty or being written. `flushEnded` must follow.
    public func takeFlush() -> BufferFlush? {
        guard !buffer.isEmpty, !buffer.isFlushInFlight, failure == nil else { return nil }
        buffer.beginFlush()
        return BufferFlush(file: bufferedSegment.file, patches: buffer.patches)
    }

    /// After a failure the buffer keeps its batches and takes no others, until a later flush succeeds.
    public func flushEnded(isWritten: Bool) { buffer.endFlush(isWritten: isWritten) }

    private var bufferedSegment: (index: Int, file: any File) {
        guard let index = segments.index(of: buffer.segment), let file = segments.segments[index].log else {
            preconditionFailure("a segment stays open while it has buffered batches")
        }
        return (index, file)
    }

    /// Runs a query while reads of the segments include the buffer.
    @inline(__always)
    func includingBuffer<Value>(_ query: () -> Value) -> Value {
        if buffer.isEmpty { return query() }
        let (index, file) = bufferedSegment
        segments.segments[index].log = PatchedFile(file, buffer.patches)
        defer { segments.segments[index].log = file }
        return query()
    }

    /// Gives a read that ends before the buffer the segment's own file, from which the kernel can send it.
    func withoutBuffer(_ read: LogRead) -> LogRead {
        guard let start = buffer.patches.first?.position, read.segment.baseOffset == buffer.segment,
            read.position + Int64(read.count) <= start
        else { return read }
        var read = read
        read.segment = SegmentRef(file: bufferedSegment.file, baseOffset: buffer.segment)
        return read
    }

    /// Bytes that are in the file of a segment.
    func storedSize(of segment: Segment) -> Int64 {
        segment.baseOffset == buffer.segment
            ? buffer.patches.first?.position ?? segment.writtenSize : segment.writtenSize
    }
}

extension Segment {
    fileprivate mutating func prepareBuffering(upTo end: Int64) -> Bool {
        guard end <= allocatedSize, !hasIndexEntriesToStore, let log else { return false }
        if end <= reservedSize { return true }
        guard (try? log.allocate(at: writtenSize, count: allocatedSize - writtenSize)) != nil else { return false }
        reservedSize = allocatedSize
        return true
    }
}
