import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletFiles

/// One write of staged batches to one file, with what has to be done around it.
///
/// It borrows the staged batches, so it must be performed before the tick ends; an `OwnedLogWrite` need not.
public struct LogWrite {
    public let file: any File
    public let position: Int64
    /// The offsets of the batches.
    public let offsets: Range<Int64>
    public let pieces: [UnsafeRawBufferPointer]
    let allocation: Range<Int64>?
    let indexWrites: [(file: any File, write: IndexWrite)]
    /// The path of the file if this write creates it and an empty one must not remain; nil otherwise.
    let createdPath: String?
    let fileSystem: any FileSystem

    /// Performs the write. After an error the file has its old length, so that no part of the write remains. If it
    /// cannot be cut back, the error of the cut is thrown.
    ///
    /// - Throws: if the batches or the index entries cannot be written.
    public func perform() throws(FileError) {
        do {
            if let allocation {
                // If the space cannot be reserved, the write itself may still succeed or report the error.
                try? file.allocate(at: allocation.lowerBound, count: Int64(allocation.count))
            }
            try file.writeAll(pieces, at: position)
            for (file, write) in indexWrites { try write.perform(on: file) }
        } catch {
            try file.truncate(to: position)
            for (file, write) in indexWrites { try file.truncate(to: write.position) }
            if let createdPath { try fileSystem.removeIfPresent(createdPath) }
            throw error
        }
    }

    public var byteCount: Int { pieces.reduce(0) { $0 + $1.count } }
}

/// The same write with its own copy of the bytes, for the blocking pool and for clients that want to keep what was
/// written.
public struct OwnedLogWrite: Sendable {
    public let offsets: Range<Int64>
    /// Whole batches, in order.
    public let buffers: [Buffer]
    let file: any File
    let position: Int64
    let allocation: Range<Int64>?
    let indexWrites: [(file: any File, write: IndexWrite)]
    let createdPath: String?
    let fileSystem: any FileSystem

    init(_ write: LogWrite, keptIn buffers: [Buffer]) {
        offsets = write.offsets
        self.buffers = buffers
        file = write.file
        position = write.position
        allocation = write.allocation
        indexWrites = write.indexWrites
        createdPath = write.createdPath
        fileSystem = write.fileSystem
    }

    /// As `LogWrite.perform`.
    ///
    /// - Throws: if the batches or the index entries cannot be written.
    public func perform() throws(FileError) {
        // The pieces point into the buffers, which `self` keeps alive.
        let pieces = buffers.map { buffer in buffer.withUnsafeBytes { $0 } }
        try LogWrite(
            file: file, position: position, offsets: offsets, pieces: pieces, allocation: allocation,
            indexWrites: indexWrites, createdPath: createdPath, fileSystem: fileSystem
        ).perform()
    }

    public var byteCount: Int { buffers.reduce(0) { $0 + $1.count } }
}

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

    /// The size of the first write that `takeWrite` would return.
    public var nextWriteBytes: Int64 { staged.first?.byteCount ?? 0 }

    var nextWriteOffsets: Range<Int64> {
        writtenOffset..<(staged.count > 1 ? staged[1].before.logEndOffset : logEndOffset)
    }

    /// The next write; nil if there is none, one is under way, or the buffer has to be flushed first. `writeCompleted`
    /// or `writeFailed` must follow, also when this call itself throws.
    ///
    /// - Throws: if a file cannot be opened or created, or the directory cannot be synced.
    public func takeWrite() throws(FileError) -> LogWrite? {
        guard hasStagedWrites, buffer.isEmpty else { return nil }
        isWriteInFlight = true
        guard let index = segments.index(of: staged[0].segment) else {
            preconditionFailure("a staged write has no segment")
        }
        try createGapMarkerIfNeeded()
        let (file, createdPath) = try openForWriting(index)
        let indexWrites: [(file: any File, write: IndexWrite)] = try orRemoving(createdPath) { () throws(FileError) in
            try self.indexWrites(index)
        }
        return LogWrite(
            file: file, position: staged[0].position, offsets: nextWriteOffsets,
            pieces: staged[0].pieces, allocation: allocation(index, upTo: staged[0].end),
            indexWrites: indexWrites, createdPath: createdPath, fileSystem: location.fileSystem)
    }

    /// As `takeWrite`, with a copy of the bytes.
    ///
    /// - Throws: if a file cannot be opened or created, or the directory cannot be synced.
    public func takeOwnedWrite() throws(FileError) -> OwnedLogWrite? {
        guard let write = try takeWrite() else { return nil }
        staged[0].keep()
        return OwnedLogWrite(write, keptIn: staged[0].kept)
    }

    /// The write that `takeWrite` returned is done.
    ///
    /// - Parameters:
    ///   - now: the time from which `flush.ms` counts.
    ///   - isLogged: whether the write-ahead log was given the write. `writeConfirmed` or `writeRefused` follows then.
    public func writeCompleted(now: WallTime, isLogged: Bool = false) {
        precondition(isWriteInFlight, "no write is under way")
        isWriteInFlight = false
        precondition(staged[0].before.logEndOffset == writtenOffset, "each write begins where the one before has ended")
        let segment = staged[0].segment
        let end = staged[0].end
        let byteCount = staged[0].byteCount
        guard let index = segments.index(of: segment) else { preconditionFailure("a staged write has no segment") }
        if let indexFlush, indexFlush.abortedTransactions > 0, segments.segments[index].storedAbortedTransactions == 0 {
            syncState.dirty.directory = true
        }
        segments.segments[index].written(upTo: end, flushed: indexFlush)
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

    /// The write failed, or `takeWrite` threw: everything staged is reverted. After a full disk or a lack of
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
            while let write = try takeWrite() {
                try write.perform()
                writeCompleted(now: now)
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
    /// Recovery takes a gap behind the recovery point for damage, unless the directory has this marker.
    private func createGapMarkerIfNeeded() throws(FileError) {
        guard !hasGaps, staged.contains(where: \.hasGap) else { return }
        _ = try location.fileSystem.open("\(location.directory)/\(LogFiles.gapMarker)", .readWriteCreate)
        hasGaps = true
        syncState.dirty.directory = true
        syncState.writeAhead.needsDirectSync = true
    }

    /// The segment's file. `createdPath` is set if the file was created for this write and must not remain empty.
    private func openForWriting(_ index: Int) throws(FileError) -> (file: any File, createdPath: String?) {
        if segments.segments[index].exists { return (try segments.segments[index].openFile(location), nil) }
        let path = location.path(segments.segments[index].baseOffset, .log)
        // After a power loss the name of this segment might exist without those of earlier ones, and the log would seem
        // to begin here.
        if !syncState.areNamesDurable {
            try location.fileSystem.syncDirectory(location.directory)
            syncState.areNamesDurable = true
        }
        let log = try location.fileSystem.open(path, .replace)
        segments.segments[index].log = log
        return (log, index > 0 ? path : nil)
    }

    /// Removes the new segment's file if `body` throws: the segment before goes on, with offsets past the new file's
    /// name.
    private func orRemoving<Result>(
        _ createdPath: String?, _ body: () throws(FileError) -> Result
    ) throws(FileError) -> Result {
        do {
            return try body()
        } catch {
            if let createdPath { try location.fileSystem.removeIfPresent(createdPath) }
            throw error
        }
    }

    /// The part of the segment's file to reserve with a write that ends at `end`; nil if there is none.
    private func allocation(_ index: Int, upTo end: Int64) -> Range<Int64>? {
        let allocated = segments.segments[index].allocatedSize
        guard end > allocated else { return nil }
        let step = segments.segments[index].allocationStep
        let wanted = configuration.preallocate ? configuration.segmentLimit : allocated + step
        let target = max(min(wanted, configuration.segmentLimit), end)
        segments.segments[index].allocatedSize = target
        // The write itself takes the first block.
        return target <= Segment.blockSize ? nil : allocated..<target
    }

    /// The index entries to write along with a batch: none until enough of them have been collected.
    private func indexWrites(_ index: Int) throws(FileError) -> [(file: any File, write: IndexWrite)] {
        guard
            segments.segments[index].hasIndexEntriesToStore || snapshots.isDue && configuration.flushMessages <= 1
        else { return [] }
        let segment = segments.segments[index]
        let writes = segment.indexWrites(location)
        var targets: [(file: any File, write: IndexWrite)] = []
        for (write, open) in zip(writes, [segment.offsetIndexFile, segment.timeIndexFile, nil]) {
            if let open {
                targets.append((open, write))
            } else {
                targets.append((try location.fileSystem.open(write.path, .readWriteCreate), write))
            }
        }
        segments.segments[index].offsetIndexFile = targets[0].file
        segments.segments[index].timeIndexFile = targets[1].file
        indexFlush = IndexFlush(
            offsetEntries: segment.offsetIndex.pending.count, timeEntries: segment.timeIndex.pending.count,
            abortedTransactions: segment.abortedTransactions.count)
        return targets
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
