import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletFiles

/// What a failed write did to the log.
public struct WriteFailure: Sendable, Equatable {
    public var error: FileError
    /// Batches from this offset on, which were staged, are not in the log: their producers get KAFKA_STORAGE_ERROR.
    public var revertedTo: Int64
    /// Whether the log refuses all writes from now on. If false, the disk was full, and the next append may succeed.
    public var isFenced: Bool
}

extension Log {
    /// Whether there is a write to take.
    public var hasStagedWrites: Bool { !staged.isEmpty && !isWriteInFlight && failure == nil }

    /// Whether a write is staged or under way. It may be that of a roll alone, which has no bytes.
    public var hasUnfinishedWrites: Bool { !staged.isEmpty }

    /// The size of the first write that `takeWrite` would return.
    public var nextWriteBytes: Int64 { staged.first?.byteCount ?? 0 }

    var nextWriteOffsets: Range<Int64> {
        writtenOffset..<(staged.count > 1 ? staged[1].before.logEndOffset : logEndOffset)
    }

    /// The next write; nil if there is none, one is under way, or the buffer has to be flushed first. `writeCompleted`
    /// or `writeFailed` must follow. It makes no system call.
    public func takeWrite() -> LogWrite? {
        guard hasStagedWrites, buffer.isEmpty else { return nil }
        isWriteInFlight = true
        guard let index = segments.index(of: staged[0].segment) else {
            preconditionFailure("a staged write has no segment")
        }
        let target = WriteTarget(
            location: location, segment: staged[0].segment, file: segmentFile(index), position: staged[0].position,
            allocation: allocation(index, upTo: staged[0].end), indexWrites: indexWrites(index),
            createsGapMarker: nextWriteHasFirstGap)
        return LogWrite(offsets: nextWriteOffsets, pieces: staged[0].pieces, target: target)
    }

    /// As `takeWrite`, with a copy of the bytes.
    public func takeOwnedWrite() -> OwnedLogWrite? {
        guard let write = takeWrite() else { return nil }
        staged[0].keep()
        return OwnedLogWrite(offsets: write.offsets, buffers: staged[0].kept, target: write.target)
    }

    /// The write that `takeWrite` returned is done.
    ///
    /// - Parameters:
    ///   - result: what its `perform` has returned.
    ///   - now: the time from which `flush.ms` counts.
    ///   - isLogged: whether the write-ahead log was given the write. `writeConfirmed` or `writeRefused` follows then.
    public func writeCompleted(_ result: WriteResult, now: WallTime, isLogged: Bool = false) {
        precondition(isWriteInFlight, "no write is under way")
        isWriteInFlight = false
        if nextWriteHasFirstGap {
            hasGaps = true
            syncState.dirty.offsetChecksums = true
            syncState.dirty.directory = true
        }
        completeNextWrite(result, now: now, isLogged: isLogged)
    }

    /// - Parameter result: nil for a write that has gone into the buffer.
    func completeNextWrite(_ result: WriteResult?, now: WallTime, isLogged: Bool) {
        precondition(staged[0].before.logEndOffset == writtenOffset, "each write begins where the one before has ended")
        let segment = staged[0].segment
        let end = staged[0].end
        let byteCount = staged[0].byteCount
        guard let index = segments.index(of: segment) else { preconditionFailure("a staged write has no segment") }
        if let indexFlush, indexFlush.abortedTransactions > 0, segments.segments[index].storedAbortedTransactions == 0 {
            syncState.dirty.directory = true
        }
        if let result { segments.segments[index].adopt(result) }
        segments.segments[index].written(upTo: end, flushed: indexFlush)
        segments.segments[index].offsetChecksums = staged[0].offsetChecksums
        if !segments.segments[index].exists {
            segments.segments[index].exists = true
            syncState.segmentCreated()
        }
        if let snapshot = staged[0].snapshot { sealed(index - 1, with: snapshot) }
        indexFlush = nil
        syncState.writeCompleted(upTo: nextWriteOffsets.upperBound, loggedBytes: isLogged ? byteCount : nil, now: now)
        if staged.count == 1 { staged.removeLast() } else { staged.removeFirst() }
        if isLogged { segments.hints.insert(writtenOffset, in: segment, at: end) }
        precondition(writtenOffset <= logEndOffset, "nothing is written that was not appended")
        snapshots.written(bytes: byteCount)
    }

    /// The write failed: everything staged is reverted. After a full disk or a lack of
    /// descriptors the next append may succeed; after any other error the log is fenced.
    @discardableResult
    public func writeFailed(_ error: FileError) -> WriteFailure {
        isWriteInFlight = false
        indexFlush = nil
        // The file was cut back to its last whole batch, and files of a reverted roll were removed. Both must become
        // durable before anything else is acknowledged at these offsets.
        if let group = staged.first, let index = segments.index(of: group.segment), segments.segments[index].exists {
            segments.segments[index].isDirty = true
            segments.segments[index].reservedSize = 0
            // The write may have opened the file itself, and has then closed it. If the next sync left it out:
            //
            // 1. The next batch begins a new segment, which is synced. The batch is acknowledged.
            // 2. A power loss brings back the remains of the failed write.
            // 3. Recovery cuts the log there, and the new segment with it.
            if segments.segments[index].log == nil { syncState.dirty.closedFiles = true }
        }
        syncState.dirty.directory = true
        syncState.writeAhead.needsDirectSync = true
        revertStaged()
        if !error.isTransient { fence(error) }
        return WriteFailure(error: error, revertedTo: logEndOffset, isFenced: failure != nil)
    }

    /// Writes everything staged on the calling thread. nil on success.
    public func writeStaged(now: WallTime) -> WriteFailure? {
        do {
            while let write = takeWrite() {
                let result = try write.perform()
                writeCompleted(result, now: now)
            }
            return nil
        } catch {
            return writeFailed(error)
        }
    }

    /// Copies the staged batches that are still borrowed, so that they may wait past the end of the tick.
    public func keepStaged() {
        for index in staged.indices { staged[index].keep() }
    }

    /// Frees the memory that is kept for the next append. Most logs of a large broker are idle.
    public func releaseSpareMemory() { if staged.isEmpty { staged = [] } }

    /// The size of the copies that wait to be written.
    public var keptBytes: Int { staged.reduce(0) { $0 + $1.kept.reduce(0) { $0 + $1.count } } }
}

extension StagedWrite {
    /// Replaces the borrowed pieces by one copy. Pieces added later are borrowed again.
    mutating func keep() {
        let borrowed = pieces[kept.count...]
        guard !borrowed.isEmpty else { return }
        let copy = MutableBuffer(copying: borrowed).freeze()
        // `kept` holds the buffer as long as `pieces` points into it.
        pieces.replaceSubrange(kept.count..., with: CollectionOfOne(copy.withUnsafeBytes { $0 }))
        kept.append(copy)
    }
}

// MARK: - What goes with a write

extension Log {
    /// Whether the next write has to create the marker that `hasGaps` stands for.
    var nextWriteHasFirstGap: Bool { staged[0].hasGap && !hasGaps }

    private func segmentFile(_ index: Int) -> WriteTarget.SegmentFile {
        guard segments.segments[index].exists else {
            return .missing(isFirstOfLog: index == 0, areEarlierNamesDurable: syncState.areNamesDurable)
        }
        guard let file = segments.segments[index].log else { return .closed }
        return .open(file)
    }

    /// The part of the segment's file to reserve with a write that ends at `end`; nil if there is none.
    private func allocation(_ index: Int, upTo end: Int64) -> Range<Int64>? {
        let allocated = segments.segments[index].allocatedSize
        guard end > allocated else { return nil }
        let step = segments.segments[index].allocationStep
        let wanted = configuration.preallocate ? configuration.rollBytes : allocated + step
        let target = max(min(wanted, configuration.rollBytes), end)
        segments.segments[index].allocatedSize = target
        // The write itself takes the first block.
        return target <= Segment.blockSize ? nil : allocated..<target
    }

    /// The index entries to write along with a batch: none until enough of them have been collected.
    private func indexWrites(_ index: Int) -> [(file: (any File)?, write: IndexWrite)] {
        guard
            segments.segments[index].hasIndexEntriesToStore || snapshots.isDue && configuration.flushMessages <= 1
        else { return [] }
        let segment = segments.segments[index]
        indexFlush = IndexFlush(
            offsetEntries: segment.offsetIndex.pending.count, timeEntries: segment.timeIndex.pending.count,
            abortedTransactions: segment.abortedTransactions.count)
        let files = [segment.offsetIndexFile, segment.timeIndexFile, nil]
        return zip(files, segment.indexWrites(location)).map { (file: $0, write: $1) }
    }
}

extension Segment {
    /// How much more space to reserve, in bytes. The file takes 4, 16 and 64 KiB, and then doubles, by 32 MiB at most.
    fileprivate var allocationStep: Int64 {
        if allocatedSize < Segment.blockSize { return Segment.blockSize - allocatedSize }
        if allocatedSize < 64 << 10 { return 3 * allocatedSize }
        return min(max(writtenSize, 64 << 10), 32 << 20)
    }

    var hasIndexEntriesToStore: Bool {
        offsetIndex.pending.count >= IndexFlush.threshold || abortedTransactions.count > storedAbortedTransactions
    }

    /// Keeps the files of a write open, for its sync and for the next write.
    fileprivate mutating func adopt(_ result: WriteResult) {
        log = result.segmentFile
        if let size = result.reservedSize { reservedSize = size }
        guard !result.indexFiles.isEmpty else { return }
        offsetIndexFile = result.indexFiles[0]
        timeIndexFile = result.indexFiles[1]
    }

    fileprivate mutating func written(upTo end: Int64, flushed: IndexFlush?) {
        writtenSize = end
        isDirty = true
        guard let flushed else { return }
        offsetIndex.stored(flushed.offsetEntries)
        timeIndex.stored(flushed.timeEntries)
        storedAbortedTransactions = flushed.abortedTransactions
    }
}

extension MutableBuffer {
    /// The pieces one after another.
    fileprivate init(copying pieces: ArraySlice<UnsafeRawBufferPointer>) {
        self.init(uninitializedCount: pieces.reduce(0) { $0 + $1.count })
        var position = 0
        for piece in pieces {
            UnsafeMutableRawBufferPointer(rebasing: bytes[position...]).copyMemory(from: piece)
            position += piece.count
        }
    }
}
