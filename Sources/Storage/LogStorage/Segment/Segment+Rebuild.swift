import MartletFiles
import MartletRecords

extension Segment {
    /// Calls `body` until it succeeds. When it meets damage, the damaged range is recorded, so that the next call skips
    /// it; when an index does not fit the log, the indexes are rebuilt. Both need the disk.
    mutating func repairingAsNeeded<Value>(
        _ location: LogLocation, _ mode: ReadMode, _ body: (inout Segment) throws(ReadFailure) -> Value
    ) throws(ReadFailure) -> Value {
        while true {
            do {
                return try body(&self)
            } catch .damaged(let position, let expectedOffset) {
                if mode == .cached { throw .needsDisk }
                try examineDamage(at: position, expectedOffset: expectedOffset, location)
            } catch .badIndex {
                if mode == .cached { throw .needsDisk }
                try rebuildIndexes(location)
            }
        }
    }

    /// Rebuilds the indexes from the log file. The indexes of the active segment are only dropped from this copy, since
    /// the log appends to them meanwhile.
    mutating func rebuildIndexes(_ location: LogLocation, indexInterval: Int = 4096) throws(ReadFailure) {
        closeIndexes()
        offsetIndex = SparseIndex()
        timeIndex = SparseIndex()
        guard isSealed, !needsSealing else { return }
        var fresh = Segment(baseOffset: baseOffset, createdAt: createdAt)
        while true {
            do {
                try walk(location, into: &fresh, indexInterval)
                break
            } catch .damaged(let position, let expectedOffset) {
                try examineDamage(at: position, expectedOffset: expectedOffset, location)
                fresh = Segment(baseOffset: baseOffset, createdAt: createdAt)
            }
        }
        fresh.addTimeIndexEntry()
        offsetIndex = fresh.offsetIndex
        timeIndex = fresh.timeIndex
        maxTimestamp = fresh.maxTimestamp
        maxTimestampOffset = fresh.maxTimestampOffset
        isNewestTimeConfirmed = true
        do {
            _ = try storeIndexes(location)
        } catch {
            throw .file(error)
        }
    }

    private mutating func walk(
        _ location: LogLocation, into fresh: inout Segment, _ indexInterval: Int
    ) throws(ReadFailure) {
        var walker = BatchWalker(
            try openLog(location), .blocking, from: 0, to: writtenSize, expectedOffset: baseOffset,
            offsetLimit: offsetLimit, skipping: damage)
        while let header = try walker.next() {
            fresh.add(header, at: walker.batchPosition, indexInterval: indexInterval)
        }
    }

    /// Brings the index files to exactly what memory says.
    ///
    /// - Returns: false if the disk is full. The new entries then stay in memory, where reads find them too.
    mutating func storeIndexes(_ location: LogLocation) throws(FileError) -> Bool {
        let writes = indexWrites(location)
        do {
            for write in writes { try write.perform(location.fileSystem) }
        } catch {
            guard error.isOutOfSpace else { throw error }
            for write in writes { try write.rollBack(location.fileSystem) }
            return false
        }
        offsetIndex.stored(offsetIndex.pending.count)
        timeIndex.stored(timeIndex.pending.count)
        storedAbortedTransactions = abortedTransactions.count
        return true
    }

    /// Whether entries wait to be put into the index files.
    var hasPendingIndexEntries: Bool {
        !offsetIndex.pending.isEmpty || !timeIndex.pending.isEmpty
            || storedAbortedTransactions < abortedTransactions.count
    }

    /// What is still to be written into the transaction index, which is cut to its exact length as well.
    func transactionIndexWrite(_ location: LogLocation) -> IndexWrite {
        IndexWrite(
            path: location.path(baseOffset, .transactionIndex),
            position: Int64(storedAbortedTransactions * AbortedTransaction.size),
            bytes: AbortedTransaction.encode(abortedTransactions.dropFirst(storedAbortedTransactions)))
    }

    /// What is still to be written into the index files, each of which is cut to its exact length as well.
    func indexWrites(_ location: LogLocation) -> [IndexWrite] {
        var writes = [
            IndexWrite(
                path: location.path(baseOffset, .offsetIndex), position: offsetIndex.storedSize,
                bytes: offsetIndex.encodePending(offsetIndex.pending.count)),
            IndexWrite(
                path: location.path(baseOffset, .timeIndex), position: timeIndex.storedSize,
                bytes: timeIndex.encodePending(timeIndex.pending.count)),
        ]
        // Entries that were stored before the segment was sealed are not synced yet.
        if storedAbortedTransactions < abortedTransactions.count || needsSealing && !abortedTransactions.isEmpty {
            writes.append(transactionIndexWrite(location))
        }
        return writes
    }
}

/// Bytes that end an index file.
struct IndexWrite: Sendable {
    let path: String
    let position: Int64
    let bytes: [UInt8]

    func perform(_ fileSystem: any FileSystem) throws(FileError) {
        try perform(on: try fileSystem.open(path, .readWriteCreate))
    }

    func perform(on file: any File) throws(FileError) {
        if !bytes.isEmpty { try file.writeAll(bytes, at: position) }
        let end = position + Int64(bytes.count)
        if try file.size() != end { try file.truncate(to: end) }
    }

    /// Removes what a failed `perform` may have written.
    func rollBack(_ fileSystem: any FileSystem) throws(FileError) {
        guard let status = try fileSystem.status(path), status.size > position else { return }
        try fileSystem.open(path, .readWrite).truncate(to: position)
    }
}
