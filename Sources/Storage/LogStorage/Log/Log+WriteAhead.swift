import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletFiles
import MartletWriteAheadLog

/// Writes that become durable in the directory's write-ahead log, and are synced in their segments later.
extension Log {
    /// Bytes that were logged since the last sync of the segments began.
    public var unsyncedLoggedBytes: Int64 { syncState.writeAhead.unsyncedBytes }

    /// Whether a write that was not logged waits for its sync.
    public var hasUnloggedWrites: Bool { syncState.writeAhead.loggedEnd(from: durableOffset) < writtenOffset }

    /// Encodes the next write as an entry, whose last `nextWriteBytes` bytes are its batches. Returns their offsets.
    public func encodeNextWrite(as id: TopicIDPartition, into writer: inout ByteWriter) -> Range<Int64> {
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
        let synced = PlantedBug.releasedBeforeSync.isOn ? writtenOffset : syncedOffset
        let offset = isRetired ? .max : synced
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

    /// Whether the buffer can hold everything that is staged. `bufferStaged` may follow.
    public func canBufferStaged(now: WallTime) -> Bool {
        guard staged.count == 1, !isWriteInFlight, nextWriteKind == .loggable else { return false }
        // A sync that is about to begin would flush the buffer at once.
        guard syncState.isSyncInFlight || !isSyncDue(now: now) else { return false }
        let end = staged[0].end
        return buffer.hasSpace(upTo: end, in: staged[0].segment) && segments.active.canBuffer(upTo: end)
    }

    /// Completes the next write without touching the file.
    ///
    /// - Parameter batches: its bytes, in the entry that `encodeNextWrite` has made.
    public func bufferStaged(_ batches: Slice, now: WallTime) {
        precondition(batches.count == staged[0].byteCount && !isWriteInFlight, "the entry is that of the next write")
        buffer.add(batches, at: staged[0].position, in: staged[0].segment, offset: writtenOffset)
        completeNextWrite(nil, now: now, isLogged: true)
    }

    /// The write of the buffer to the file; nil if it is empty or being written. `flushEnded` must follow, also when this
    /// call throws.
    ///
    /// - Throws: if the segment's file was closed, and cannot be opened.
    public func takeFlush() throws(FileError) -> BufferFlush? {
        guard isFlushPossible else { return nil }
        buffer.beginFlush()
        return BufferFlush(target: .file(try openBufferedSegment().file), patches: buffer.patches)
    }

    /// As `takeFlush`, but a closed file is not opened here. The next sync is then one of the whole file system.
    public func takeFlushWithoutOpening() -> BufferFlush? {
        guard isFlushPossible else { return nil }
        buffer.beginFlush()
        if let file = segments.segments[bufferedSegmentIndex].log {
            return BufferFlush(target: .file(file), patches: buffer.patches)
        }
        if !PlantedBug.flushToClosedFileNotSynced.isOn { syncState.dirty.closedFiles = true }
        return BufferFlush(target: .closedFile(location, segment: buffer.segment), patches: buffer.patches)
    }

    private var isFlushPossible: Bool { !buffer.isEmpty && !buffer.isFlushInFlight && failure == nil }

    /// Whether the buffer has so few writes that another one is unlikely to come while it is flushed.
    public var isSeldomWritten: Bool { buffer.patches.count <= 2 }

    /// After a failure the buffer keeps its batches and takes no others, until a later flush succeeds.
    public func flushEnded(isWritten: Bool) { buffer.endFlush(isWritten: isWritten) }

    private var bufferedSegmentIndex: Int {
        guard let index = segments.index(of: buffer.segment) else {
            preconditionFailure("a segment is not deleted while it has buffered batches")
        }
        return index
    }

    private func openBufferedSegment() throws(FileError) -> (index: Int, file: any File) {
        let index = bufferedSegmentIndex
        return (index, try segments.segments[index].openFile(location))
    }

    /// Runs a query while reads of the segments include the buffer.
    @inline(__always)
    func includingBuffer<Value>(_ query: () -> LogQueryResult<Value>) -> LogQueryResult<Value> {
        if buffer.isEmpty { return query() }
        do throws(FileError) {
            let (index, file) = try openBufferedSegment()
            segments.segments[index].log = PatchedFile(file, buffer.patches)
            defer { segments.segments[index].log = file }
            return query()
        } catch {
            return .failed(error)
        }
    }

    /// Gives a read that ends before the buffer the segment's own file, from which the kernel can send it.
    func withoutBuffer(_ read: LogRead) -> LogRead {
        guard let start = buffer.patches.first?.position, read.segment.baseOffset == buffer.segment,
            read.position + Int64(read.count) <= start
        else { return read }
        var read = read
        read.segment = SegmentRef(file: read.storedFile, baseOffset: buffer.segment)
        return read
    }

    /// Bytes that are in the file of a segment.
    func storedSize(of segment: Segment) -> Int64 {
        segment.baseOffset == buffer.segment
            ? buffer.patches.first?.position ?? segment.writtenSize : segment.writtenSize
    }
}

extension Segment {
    /// A flush writes only batches: it does not create the file, allocate more of it, or store index entries. The
    /// batches are acknowledged before it, so an earlier write must have reserved their space.
    fileprivate func canBuffer(upTo end: Int64) -> Bool {
        end <= max(reservedSize, endOfLastBlock) && !hasIndexEntriesToStore && exists
    }

    /// The file has disk space up to this position without any reservation.
    private var endOfLastBlock: Int64 { (writtenSize + Segment.blockSize - 1) / Segment.blockSize * Segment.blockSize }
}
