import MartletFiles
import MartletRecords

/// Transaction indexes and their checksums.
extension LogRecoverer {
    /// Reads a segment's transaction index. If it does not match its checksum, it is marked to be rebuilt.
    mutating func openTransactionIndex(of segment: inout Segment, isThere: Bool) throws(ReadFailure) {
        let known = transactionChecksums.entries[segment.baseOffset]
        guard isThere || known != nil else { return }
        let path = location.path(segment.baseOffset, .transactionIndex)
        let bytes = try disk { () throws(FileError) in try location.fileSystem.readAll(path) }
        // Zeros that a power loss has left would read as an aborted transaction of producer 0.
        let lowestMarker = max(segment.baseOffset, 1)
        if let transactions = AbortedTransaction.decode(bytes ?? []), known?.matches(transactions) ?? true,
            transactions.first?.lastOffset ?? .max >= lowestMarker
        {
            segment.abortedTransactions = transactions
            segment.storedAbortedTransactions = transactions.count
        } else {
            segment.hasBadIndexes = true
            rebuildFrom = min(rebuildFrom, segment.baseOffset)
        }
    }

    /// Whether the checksums are missing, or older than a marker that a producer snapshot names. Without this check:
    ///
    /// 1. A transaction index is lost together with the checksums, or both are set back.
    /// 2. Recovery begins at the snapshot, so it reads no marker. The aborted records count as committed.
    func checksumsLack(abortMarker offset: Int64) -> Bool {
        guard var segment = segments.last(where: { $0.baseOffset <= offset }) else { return false }
        let checkedCount = transactionChecksums.entries[segment.baseOffset]?.count ?? 0
        if segment.abortedTransactions.prefix(checkedCount).contains(where: { $0.lastOffset == offset }) {
            return false
        }
        // Compaction removes the entry together with the aborted records, and the marker some time later.
        guard segment.isSealed, let header = (try? segment.locate(offset, location, .blocking))?.header else {
            return true
        }
        return header.baseOffset == offset && header.recordCount > 0 && !header.attributes.hasDeleteHorizon
    }

    /// Completes the transaction indexes of the segments before `end`. This must happen before a producer snapshot is
    /// written behind them: a later recovery reads only from that snapshot on, and would not find these transactions
    /// again.
    mutating func storeTransactions(before end: Int) throws(ReadFailure) {
        guard transactionsStoredBefore < end else { return }
        for index in transactionsStoredBefore..<end where segments[index].baseOffset >= replayedFrom {
            try storeTransactions(of: index)
        }
        transactionsStoredBefore = end
        try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
    }

    /// Writes the transaction index of a segment whose batches were read, and syncs the file (not its name). The old
    /// file may list transactions whose markers were cut off, and which ended differently since.
    mutating func storeTransactions(of index: Int) throws(ReadFailure) {
        let write = segments[index].transactionIndexWrite(location)
        let count = segments[index].abortedTransactions.count
        try disk { () throws(FileError) in
            if count == 0 { return try location.fileSystem.removeIfPresent(write.path) }
            let file = try location.fileSystem.open(write.path, .readWriteCreate)
            try write.perform(on: file)
            try file.sync()
        }
        segments[index].storedAbortedTransactions = count
    }

    /// Reads the checksums of the transaction indexes.
    mutating func loadTransactionChecksums() throws(ReadFailure) {
        let path = "\(location.directory)/\(LogFiles.transactionChecksums)"
        guard let bytes = try disk({ () throws(FileError) in try location.fileSystem.readAll(path) }) else { return }
        if let known = TransactionChecksums.decode(bytes) {
            transactionChecksums = known
        } else {
            try disk { () throws(FileError) in try location.fileSystem.removeIfPresent(path) }
            events.append(.fileRebuilt(name: LogFiles.transactionChecksums))
        }
    }

    /// Writes the checksums of the transaction indexes if they have changed.
    mutating func storeTransactionChecksums() throws(ReadFailure) {
        let checksums = TransactionChecksums(segments)
        if checksums == transactionChecksums { return }
        let path = "\(location.directory)/\(LogFiles.transactionChecksums)"
        try replaceUnlessDiskFull(path, with: checksums.encode())
        try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
    }
}
