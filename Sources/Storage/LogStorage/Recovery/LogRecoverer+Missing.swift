import MartletBugInjection
import MartletFiles

/// Records that should be there and are not, and what cannot be known without them.
extension LogRecoverer {
    /// The offset from which on the directory should have all records; nil if no records can be missing in front.
    func expectedStart(_ checkpointed: CheckpointedStart, recoveryPoint: Int64?, _ inventory: LogInventory) -> Int64? {
        if isRestarted || PlantedBug.missingSegmentMovesStart.isOn { return nil }
        if let offset = checkpointed.offset { return max(offset, startMarker.localStartOffset) }
        // Earlier versions, like Kafka, left out a start that followed from the name of the first segment. That
        // name also counts if a power loss has left the file empty.
        if checkpointed.isKnown, recoveryPoint != nil {
            return inventory.segments.first.map { max($0, startMarker.localStartOffset) }
        }
        return startMarker.localStartOffset
    }

    /// Adds an empty segment for the offsets from `start` to the first segment, which then count as damage. Otherwise:
    ///
    /// 1. A replica loses the file of its first segment, and takes the second one for the start of its log.
    /// 2. It becomes the leader. Its followers delete what their leader seems to have deleted.
    mutating func addMissingSegment(at start: Int64) throws(ReadFailure) {
        let successor = segments[0]
        guard start < successor.baseOffset, successor.exists else { return }
        try disk { () throws(FileError) in _ = try location.fileSystem.open(location.path(start, .log), .replace) }
        var segment = Segment(baseOffset: start, createdAt: successor.createdAt)
        segment.exists = true
        segment.isSealed = true
        segment.nextOffset = successor.baseOffset
        segments.insert(segment, at: 0)
        hasChanged = true
    }

    /// Has the log read again from the first segment that does not reach the next one, or that a marker names.
    mutating func findIncompleteSegment(_ inventory: LogInventory) throws(ReadFailure) {
        if let marked = inventory.rebuilds.first { try rebuild(from: marked) }
        for segment in segments.dropLast() where segment.nextOffset <= min(recoveryPoint, rebuildFrom) {
            if try !reachesNextSegment(segment) { return try rebuild(from: segment.baseOffset) }
        }
    }

    /// Has the derived files rebuilt from the segment with this offset on. A clean stop then counts for nothing.
    mutating func rebuild(from offset: Int64) throws(ReadFailure) {
        if isClean { throw .badIndex }
        let segment = segments.last { $0.baseOffset <= offset } ?? segments[0]
        rebuildFrom = min(rebuildFrom, segment.baseOffset)
    }

    /// It works on a copy of the segment, so no file stays open.
    private func reachesNextSegment(_ original: Segment) throws(ReadFailure) -> Bool {
        var segment = original
        if segment.hasBadIndexes { segment.offsetIndex = SparseIndex() }
        do {
            return try segment.locate(segment.nextOffset - 1, location, .blocking) != nil
        } catch .damaged {
            return false
        } catch .badIndex {
            segment.hasBadIndexes = true
            return try reachesNextSegment(segment)
        }
    }

    // MARK: Transactions

    /// Gives up the transactions that are open where a damaged range begins, since it may have had their markers. Otherwise:
    ///
    /// 1. A transaction writes offset 5, and is aborted at offset 10. The segment with that marker is lost.
    /// 2. The producer's next transaction commits, and its marker makes offset 5 visible.
    mutating func markOpenTransactionsUndecided(before offset: Int64) throws(ReadFailure) {
        guard let first = producers.openTransactions.first?.firstOffset, first < offset else { return }
        producers.forgetOpenTransactions()
        undecidedOffsets.append(first..<offset)
        // The snapshots and indexes that are written from now on lack these transactions.
        try disk { () throws(FileError) in try location.requestRebuild(from: first) }
    }

    /// Notes that a tiered log has lost what it knew of the records that are only in the bucket.
    mutating func markSummaryLost() throws(ReadFailure) {
        let firstOffset = segments[0].baseOffset
        guard configuration.isTiered, startMarker.deletedOffset < firstOffset else { return }
        lostSummaryEnd = firstOffset
        try disk { () throws(FileError) in try location.createMarker(LogFiles.lostSummaryMarker) }
    }

    // MARK: Markers

    /// Brings the markers in line with the recovered log, whose other files have been stored.
    func storeMarkers(logStart: Int64) throws(FileError) {
        let obsolete = rebuildMarkers.filter { offset in !undecidedOffsets.contains { $0.lowerBound == offset } }
        if !obsolete.isEmpty { try location.fileSystem.syncDirectory(location.directory) }
        for offset in obsolete { try location.removeMarker(LogFiles.rebuildName(offset)) }

        let start = StartMarker(localStartOffset: logStart, deletedOffset: min(startMarker.deletedOffset, logStart))
        if logStart < startMarker.localStartOffset {
            // A power loss has taken deleted records that were never synced. New records will get their offsets.
            try start.replace(startMarkers, in: location)
            try location.fileSystem.syncDirectory(location.directory)
        } else if start != startMarker {
            try start.raiseUnlessDiskFull(in: location)
        }
    }
}

extension LogLocation {
    /// Has the next recovery rebuild the producers, transactions and indexes from this offset on.
    func requestRebuild(from offset: Int64) throws(FileError) { try createMarker(LogFiles.rebuildName(offset)) }

    /// Creates an empty file, durably.
    func createMarker(_ name: String) throws(FileError) {
        _ = try fileSystem.open("\(directory)/\(name)", .readWriteCreate)
        try fileSystem.syncDirectory(directory)
    }

    func removeMarker(_ name: String) throws(FileError) { try fileSystem.removeIfPresent("\(directory)/\(name)") }
}
