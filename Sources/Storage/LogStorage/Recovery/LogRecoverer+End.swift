import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletRecords

// MARK: - Cutting

extension LogRecoverer {
    /// Cuts the log at `position` of a segment. The bytes behind are kept under another name.
    mutating func cut(_ index: Int, at position: Int64, _ offset: Int64) throws(ReadFailure) {
        let file = try segments[index].openLog(location)
        let end = segments[index].writtenSize
        let next = try BatchSearch.nextBatch(in: file, from: position + 1, to: end, offsets: offset..<Int64.max)
        var hasValidBatchBehind = next != nil
        var bytes = end - position
        var name: String?
        do throws(ReadFailure) {
            name = try keepCut(file, position..<end, offset)
        } catch {
            guard case .file(let cause) = error, cause.isOutOfSpace else { throw error }
            // A torn write does not keep the log closed. But an intact batch is never cut off without a copy.
            let first = try BatchSearch.nextBatch(in: file, from: position, to: end, offsets: 0..<Int64.max)
            guard first == nil else { throw error }
        }
        for snapshot in snapshotOffsets where snapshot > offset { try remove(snapshot: snapshot) }
        try disk { () throws(FileError) in
            try file.truncate(to: position)
            try file.sync()
        }
        for segment in segments[(index + 1)...] {
            hasValidBatchBehind = hasValidBatchBehind || segment.size > 0
            bytes += segment.size
            try setAside(segment: segment.baseOffset)
        }
        segments.removeLast(segments.count - index - 1)
        segments[index].isSealed = false
        segments[index].size = position
        segments[index].writtenSize = position
        segments[index].nextOffset = offset
        segments[index].verified.end = min(segments[index].verified.end, position)
        hasChanged = true
        events.append(
            .tailCut(offset: offset, bytes: bytes, keptAs: name, hasValidBatchBehind: hasValidBatchBehind))
    }

    /// Renames a whole segment's log file to the `.cut` name, and removes its indexes.
    func setAside(segment base: Int64) throws(ReadFailure) {
        try disk { () throws(FileError) in
            try location.fileSystem.rename(location.path(base, .log), to: try location.unusedCutPath(at: base))
        }
        try removeIndexes(ofSegment: base)
    }

    /// Copies the bytes to be cut off into a file of their own, unless all of them are zero. Returns the name of the
    /// file. A failure leaves no incomplete copy.
    func keepCut(_ file: any File, _ range: Range<Int64>, _ offset: Int64) throws(ReadFailure) -> String? {
        let path = try disk { () throws(FileError) in try location.unusedCutPath(at: offset) }
        do {
            let isCopied = try copyUnlessZero(range, of: file, to: path)
            return isCopied ? path.split(separator: "/").last.map(String.init) : nil
        } catch {
            try? location.fileSystem.removeIfPresent(path)
            throw error
        }
    }

    /// Returns whether it has created the file, which is then durable.
    private func copyUnlessZero(_ range: Range<Int64>, of file: any File, to path: String) throws(ReadFailure) -> Bool {
        let window = MutableBuffer(uninitializedCount: BatchWalker.contentWindow)
        var target: (any File)?
        var position = range.lowerBound
        while position < range.upperBound {
            let wanted = Int(min(Int64(window.count), range.upperBound - position))
            let part = UnsafeMutableRawBufferPointer(rebasing: window.bytes[..<wanted])
            let count = try file.read(into: part, at: position, .blocking)
            guard count > 0 else { break }
            let bytes = UnsafeRawBufferPointer(rebasing: part[..<count])
            if target == nil, bytes.contains(where: { $0 != 0 }) {
                target = try disk { () throws(FileError) in try location.fileSystem.open(path, .replace) }
            }
            if let target {
                try disk { () throws(FileError) in try target.writeAll([bytes], at: position - range.lowerBound) }
            }
            position += Int64(count)
        }
        if let target {
            try disk { () throws(FileError) in
                try target.sync()
                try location.fileSystem.syncDirectory(location.directory)
            }
        }
        return target != nil
    }
}

// MARK: - The end

extension LogRecoverer {
    /// Begins a new segment if damage reaches the end of the log. Its name tells every later recovery where the damaged
    /// offsets end, and new batches do not follow unreadable bytes in the same file.
    mutating func sealDamagedEnd() throws(ReadFailure) {
        let index = segments.count - 1
        guard let last = segments[index].damage.last, last.positions.upperBound == segments[index].writtenSize else {
            return
        }
        segments[index].isSealed = true
        segments[index].addTimeIndexEntry()
        var next = Segment(baseOffset: segments[index].nextOffset, createdAt: now)
        try disk { () throws(FileError) in
            _ = try location.fileSystem.open(location.path(next.baseOffset, .log), .replace)
        }
        next.exists = true
        segments.append(next)
        hasChanged = true
        try keepProducers(before: index + 1)
    }

    /// Begins an empty log at `start`, since the old one ends before its start and has nothing to read. No intact log
    /// looks like that, so its files are kept under other names.
    mutating func beginAnew(at start: Int64) throws(ReadFailure) {
        for segment in segments where segment.exists { try setAside(segment: segment.baseOffset) }
        for offset in snapshotOffsets { try remove(snapshot: offset) }
        segments = [Segment(baseOffset: start, createdAt: now)]
        epochs = LeaderEpochCache()
        producers = ProducerState()
        hasChanged = true
    }

    /// Writes what recovery has found out to the files.
    mutating func store(end: Int64, logStart: Int64) throws(ReadFailure) {
        for offset in snapshotOffsets where offset > end { try remove(snapshot: offset) }
        for index in segments.indices where segments[index].exists {
            if segments[index].hasPendingIndexEntries || segments[index].hasBadIndexes
                || !isClean && segments[index].baseOffset >= replayedFrom
            {
                try storeTransactions(of: index)
                let staysUnindexed = isLastSegmentUnindexed && segments.count == 1 && segments[index].isSmall
                if !staysUnindexed { try storeIndexes(of: index) }
                segments[index].hasBadIndexes = false
            }
            // A segment that ends at the recovery point may have been cut there without a sync, as after a failed write.
            if !isClean, segments[index].nextOffset >= recoveryPoint || hasChanged || index == segments.count - 1 {
                try makeDurable(index, defersSync: defersSync)
            }
            segments[index].closeFiles()
        }
        try storeTransactionChecksums()
        producers.highWatermarkAdvanced(to: end)
        epochs.truncate(from: end)
        // The epochs of a tiered log also cover the records that are only in the bucket.
        if !configuration.isTiered { epochs.truncate(before: logStart) }
        guard !isClean, segments[0].exists else { return }
        var hasTemporaryEpochs = false
        do throws(FileError) {
            hasTemporaryEpochs = try storeEpochs()
        } catch {
            guard error.isOutOfSpace else { throw .file(error) }
            isDiskFull = true
            try disk { () throws(FileError) in try overwriteEpochsOfRemovedBatches(logStart: logStart) }
        }
        if defersSync {
            deferredSync = hasTemporaryEpochs ? .filesAndLeaderEpochs : .files
        } else {
            try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        }
    }

    private mutating func storeIndexes(of index: Int) throws(ReadFailure) {
        let isStored = try disk { () throws(FileError) in try segments[index].storeIndexes(location) }
        if isStored { return }
        isDiskFull = true
        segments[index].needsSealing = segments[index].isSealed
    }

    /// Returns whether the epochs are in a temporary file, which gets its name after the deferred sync.
    private func storeEpochs() throws(FileError) -> Bool {
        let path = location.leaderEpochsPath
        let bytes = epochs.encode()
        guard try location.fileSystem.readAll(path) == bytes else {
            if defersSync { return try location.writeLeaderEpochsWithoutSync(bytes) }
            try location.fileSystem.replace(path, with: bytes, sync: true)
            return false
        }
        // A file that was written in place may not be synced. Until the recovery point has passed the start of its last epoch,
        // it is written again, for the reason that `makeDurable` gives.
        let lastEpochStart = epochs.latest?.startOffset ?? segments[0].baseOffset
        guard recoveryPoint <= lastEpochStart else { return false }
        let file = try location.fileSystem.open(path, .readWrite)
        try file.writeAll(bytes, at: 0)
        if !defersSync { try file.sync() }
        return false
    }

    /// Syncs a segment, after writing the bytes again that may not be on the disk. After a failed sync the kernel
    /// counts their pages as clean: they can be read from memory, but another sync would not write them.
    mutating func makeDurable(_ index: Int, defersSync: Bool = false) throws(ReadFailure) {
        let file = try segments[index].openLog(location)
        let start = segments[index].verified.end
        let end = segments[index].writtenSize
        try disk { () throws(FileError) in
            // This releases the space that is reserved behind the end.
            if end > Segment.blockSize || configuration.preallocate || hasChanged { try file.truncate(to: end) }
            if start < end { _ = try file.copy(start..<end, to: file) }
            if !defersSync, !PlantedBug.recoveredTailNotSynced.isOn { try file.sync() }
        }
    }
}

// MARK: - A full disk

extension LogRecoverer {
    /// Replaces a small file and syncs its content, or else sets `isDiskFull`.
    mutating func replaceUnlessDiskFull(_ path: String, with bytes: [UInt8]) throws(ReadFailure) {
        let isStored = try disk { () throws(FileError) in
            try location.fileSystem.replaceUnlessDiskFull(path, with: bytes, sync: true)
        }
        if !isStored { isDiskFull = true }
    }

    /// A file that lacks the newest epochs can wait for space. One that has too many is overwritten in place. Otherwise:
    ///
    /// 1. The file says that epoch 7 begins at offset 100, and the log is cut at 90.
    /// 2. The replica fetches the offsets up to 110, which have epoch 6.
    /// 3. After a crash, these batches contradict the file.
    private func overwriteEpochsOfRemovedBatches(logStart: Int64) throws(FileError) {
        let path = location.leaderEpochsPath
        try location.fileSystem.removeIfPresent(path + LogFiles.temporarySuffix)
        let stored = try location.fileSystem.readAll(path).flatMap(LeaderEpochCache.decode)
        guard let last = stored?.latest, last.startOffset >= logStart, !epochs.entries.contains(last) else { return }
        let bytes = epochs.encode()
        let file = try location.fileSystem.open(path, .readWrite)
        try file.writeAll(bytes, at: 0)
        try file.truncate(to: Int64(bytes.count))
        try file.sync()
    }

    func remainder(end: Int64) -> RecoveryRemainder? {
        guard isDiskFull else { return nil }
        let baseOffsets = Set(segments.map(\.baseOffset))
        return RecoveryRemainder(
            recoveryPoint: min(recoveryPoint, end),
            snapshots: unwrittenSnapshots.filter { baseOffsets.contains($0.offset) })
    }
}
