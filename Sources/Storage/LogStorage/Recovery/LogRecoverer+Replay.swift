import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletRecords

extension LogRecoverer {
    /// Reads the batches of every segment that ends behind the snapshot or behind the recovery point. Returns false if
    /// it removed segments: then everything found so far must be found out again.
    mutating func replay() throws(ReadFailure) -> Bool {
        var index = 0
        while index < segments.count {
            let isLast = index == segments.count - 1
            try keepProducers(before: index)
            if isLast || segments[index].nextOffset > min(replayedTo, recoveryPoint) || mayReachPastNext(index) {
                replayedFrom = min(replayedFrom, segments[index].baseOffset)
                switch try replay(index) {
                case .goesOn: break
                case .isCut: return true
                case .overlapsNext:
                    try removeOverlapped(by: index)
                    return false
                }
            } else if segments[index].hasBadIndexes {
                try rebuild(index)
            }
            segments[index].closeFiles()
            index += 1
        }
        return true
    }

    /// Whether the next segment is left over from a reverted roll: it is the last one, empty, and the log is known to
    /// have gone past its base offset.
    private func mayReachPastNext(_ index: Int) -> Bool {
        index == segments.count - 2 && segments[index + 1].isEmpty && segments[index + 1].baseOffset < recoveryPoint
    }

    private enum WalkedSegment {
        case goesOn
        /// The log was cut in this segment, which is the last one now.
        case isCut
        /// This segment has valid batches with offsets of the next one.
        case overlapsNext
    }

    /// Writes the producer snapshot at the beginning of a segment if a crash prevented the sync that writes it. Once
    /// earlier segments are deleted, nothing else records their producers.
    mutating func keepProducers(before index: Int) throws(ReadFailure) {
        let offset = segments[index].baseOffset
        guard !isClean, index > 0, offset >= replayedTo, !PlantedBug.producerSnapshotNotSynced.isOn else { return }
        let isKnown = snapshotOffsets.contains(offset)
        if isKnown, offset < recoveryPoint { return }
        if index == 1, recoveryPoint <= segments[0].baseOffset {
            // The first segment must be durable before the snapshot, so this cannot be left to `store`:
            //
            // 1. The broker is killed before it has synced the first segment.
            // 2. Recovery reads the segment's batches from the page cache, and syncs a snapshot that includes them.
            // 3. A power loss takes the segment and leaves the snapshot.
            // 4. A producer retries a lost batch, which is acknowledged as a duplicate.
            //
            // `store` writes and syncs the segment once more, as it does every segment behind the recovery point. That
            // is harmless, and rare: the log must have rolled before its recovery point first moved.
            try makeDurable(0)
            try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        }
        try storeTransactions(before: index)
        let bytes = ProducerSnapshot.encode(producers, after: segments[..<index])
        // No snapshot follows an unwritten one: the next recovery might begin there, and would not make up for the first.
        if !isDiskFull { try replaceUnlessDiskFull(location.path(offset, .snapshot), with: bytes) }
        if isDiskFull {
            unwrittenSnapshots.append(WaitingSnapshot(offset: offset, bytes: bytes, beginsSegment: true))
            return
        }
        guard !isKnown else { return }
        snapshotOffsets.append(offset)
        snapshotOffsets.sort()
    }

    private mutating func rebuild(_ index: Int) throws(ReadFailure) {
        try segments[index].rebuildIndexes(location, indexInterval: configuration.indexIntervalBytes)
        for range in segments[index].damage { reportDamage(range) }
        segments[index].hasBadIndexes = false
        hasChanged = true
        events.append(.indexRebuilt(baseOffset: segments[index].baseOffset))
    }

    /// Makes a whole segment a damaged range.
    private mutating func skipOutdated(_ index: Int) throws(ReadFailure) {
        let found = segments[index]
        let range = DamagedRange(positions: 0..<found.size, offsets: found.baseOffset..<found.nextOffset)
        segments[index].forgetIndexes()
        segments[index].size = found.size
        segments[index].nextOffset = found.nextOffset
        segments[index].damage = [range]
        try skip(range, in: index)
    }

    private mutating func replay(_ index: Int) throws(ReadFailure) -> WalkedSegment {
        guard segments[index].version != .outdated else {
            try skipOutdated(index)
            return .goesOn
        }
        let isLast = index == segments.count - 1
        let wasBad = segments[index].hasBadIndexes
        let end = segments[index].nextOffset
        let size = segments[index].writtenSize
        let start = try beginReplay(index)
        if wasBad { events.append(.indexRebuilt(baseOffset: segments[index].baseOffset)) }
        if size == 0, isLast { return .goesOn }
        segments[index].firstTimestamp = try firstHeader(index)?.maxTimestamp
        let limit = min(isLast ? gapLimit : end, segments[index].reach)
        var position = start.position
        var expectedOffset = start.expectedOffset
        while true {
            do {
                try walk(index, from: position, expectedOffset, offsetLimit: limit)
                break
            } catch .damaged(let damaged, let expected) {
                if expected >= recoveryPoint, !isClean {
                    try cut(index, at: damaged, expected)
                    return .isCut
                }
                if isClean { throw .damaged(position: damaged, expectedOffset: expected) }
                let range = try recordDamage(index, at: damaged, expected)
                position = range.positions.upperBound
                expectedOffset = range.offsets.upperBound
                segments[index].size = position
                segments[index].nextOffset = max(expectedOffset, isLast && position == size ? recoveryPoint : 0)
            }
        }
        if segments[index].isSealed, !isClean, segments[index].nextOffset > end { return .overlapsNext }
        if segments[index].isSealed {
            let found = segments[index].nextOffset
            if found < end {
                if isClean { throw .damaged(position: size, expectedOffset: found) }
                if found >= recoveryPoint {
                    try cut(index, at: size, found)
                    return .isCut
                }
                _ = try recordDamage(index, at: size, found)
            }
            segments[index].nextOffset = end
            segments[index].addTimeIndexEntry()
        }
        return .goesOn
    }

    /// Removes the segments whose base offsets this segment reaches. They are files of a reverted roll whose removal
    /// was not durable yet, so nothing in them was acknowledged.
    private mutating func removeOverlapped(by index: Int) throws(ReadFailure) {
        let end = segments[index].nextOffset
        for segment in segments[(index + 1)...] where segment.baseOffset < end {
            try remove(segment: segment.baseOffset)
            events.append(.leftoverRemoved(name: LogFiles.name(segment.baseOffset, .log)))
        }
    }

    /// Keeps the index entries in front of the part to be read again. Returns where that part begins.
    private mutating func beginReplay(_ index: Int) throws(ReadFailure) -> Segment.Start {
        var segment = segments[index]
        defer {
            segment.closeIndexes()
            segments[index] = segment
        }
        let kept = segment.abortedTransactions.prefix { $0.lastOffset < replayedTo }
        segment.abortedTransactions = Array(kept)
        segment.storedAbortedTransactions = min(segment.storedAbortedTransactions, kept.count)
        if !segment.hasBadIndexes, segment.baseOffset < replayedTo,
            let start = try? segment.keepIndexes(
                endingBefore: replayedTo, isClean: isClean, location)
        {
            segment.size = start.position
            segment.nextOffset = start.expectedOffset
            return start
        }
        segment.forgetIndexes()
        return Segment.Start(position: 0, expectedOffset: segment.baseOffset)
    }

    mutating func firstHeader(_ index: Int) throws(ReadFailure) -> RecordBatchHeader? {
        let file = try segments[index].openLog(location)
        var walker = BatchWalker(
            file, .blocking, from: 0, to: segments[index].writtenSize, expectedOffset: segments[index].baseOffset)
        return try? walker.next()
    }

    private mutating func walk(
        _ index: Int, from position: Int64, _ expectedOffset: Int64, offsetLimit: Int64
    ) throws(ReadFailure) {
        let file = try segments[index].openLog(location)
        // A batch that reaches into the next segment comes from a reverted roll, or has a damaged header: its checksum
        // is compared as well.
        let checksFrom = min(recoveryPoint, offsetLimit)
        var walker = BatchWalker(
            file, .blocking, from: position, to: segments[index].writtenSize, expectedOffset: expectedOffset,
            offsetLimit: offsetLimit, window: isClean ? BatchWalker.headerWindow : BatchWalker.contentWindow)
        var isCovered = false
        // The batch before, which is added only once the next one fits behind it.
        var last: (header: RecordBatchHeader, position: Int64)?
        do throws(ReadFailure) {
            while let header = try walker.next() {
                if let last, hasRaisedEpoch(last.header, before: header), try walker.isChecksumValid(header) {
                    throw ReadFailure.damaged(position: last.position, expectedOffset: segments[index].nextOffset)
                }
                // After a clean stop no batch ends behind the recovery point.
                guard isEpochRight(header, behind: last?.header),
                    !isClean || header.nextOffset <= min(gapLimit, offsetLimit)
                else {
                    throw walker.damaged
                }
                if header.nextOffset > checksFrom {
                    let isValid = try walker.isChecksumValid(header)
                    guard isValid || PlantedBug.tailTrustedUnchecked.isOn else { throw walker.damaged }
                    // Below the recovery point, `isEpochRight` accepts more than a reader does, so the reader checks again.
                    if !isCovered, header.nextOffset > recoveryPoint {
                        segments[index].verified.end = walker.batchPosition
                        isCovered = true
                    }
                    checkedBytes += Int64(header.totalSize)
                } else if header.nextOffset > replayedTo,
                    header.attributes.isTransactional || header.attributes.isControl
                {
                    // A flipped bit could turn an abort into a commit.
                    guard try walker.isChecksumValid(header) else { throw walker.damaged }
                }
                if let last { try applyBatch(last.header, at: last.position, file, index) }
                last = (header, walker.batchPosition)
            }
            // If the segment seems to end too early, the last offset of its last batch may be damaged.
            if let last, !isClean, last.header.nextOffset < min(recoveryPoint, offsetLimit),
                try !walker.isChecksumValid(last.header)
            {
                throw walker.damaged
            }
        } catch .damaged(let damaged, let expected) {
            if let last, last.position < damaged { try applyBatch(last.header, at: last.position, file, index) }
            throw .damaged(position: damaged, expectedOffset: expected)
        }
        guard let last else { return }
        let found = OffsetChecksum.Batch(last.header, at: last.position)
        if let stored = storedLastBatch(ofSegment: index), stored != found, stored.isSameExceptForOffset(as: found) {
            throw .damaged(position: last.position, expectedOffset: segments[index].nextOffset)
        }
        if index + 1 < segments.count, !isEpochStored(of: last.header), let next = try firstHeader(index + 1),
            hasRaisedEpoch(last.header, before: next)
        {
            throw .damaged(position: last.position, expectedOffset: segments[index].nextOffset)
        }
        try applyBatch(last.header, at: last.position, file, index)
    }

    /// Whether a batch has a higher epoch than both its neighbours, which no file confirms. If that were believed:
    ///
    /// 1. The next batch contradicts it, and the log is truncated there.
    /// 2. The short log wins an election by its epoch, and the complete replicas truncate theirs.
    private func hasRaisedEpoch(_ header: RecordBatchHeader, before next: RecordBatchHeader) -> Bool {
        guard header.partitionLeaderEpoch > next.partitionLeaderEpoch, !isEpochStored(of: header) else { return false }
        return LeaderEpoch(next.partitionLeaderEpoch) >= epochs.epoch(at: header.lastOffset) ?? 0
    }

    private func isEpochStored(of header: RecordBatchHeader) -> Bool {
        storedEpochs.epoch(at: header.lastOffset) == LeaderEpoch(header.partitionLeaderEpoch)
    }

    private mutating func applyBatch(
        _ header: RecordBatchHeader, at position: Int64, _ file: any File, _ index: Int
    ) throws(ReadFailure) {
        segments[index].add(header, at: position, indexInterval: configuration.indexIntervalBytes)
        lastBatch = OffsetChecksum.Batch(header, at: position)
        if header.nextOffset > replayedTo { try apply(header, at: position, file, index) }
    }

    /// Whether a batch has a possible leader epoch, which its checksum does not cover. The leader epochs' file has
    /// the epochs of all durable batches. A later batch has the epoch of the batch in front of it, or a higher one.
    private func isEpochRight(_ header: RecordBatchHeader, behind last: RecordBatchHeader?) -> Bool {
        let epoch = LeaderEpoch(header.partitionLeaderEpoch)
        if epoch == .unknown { return true }
        let stored = storedEpochs.epoch(at: header.lastOffset)
        if header.nextOffset <= recoveryPoint { return stored == nil || epoch == stored }
        let known = epochs.epoch(at: header.lastOffset)
        let former = last.map { LeaderEpoch($0.partitionLeaderEpoch) }
        return epoch >= max(stored ?? .unknown, known ?? .unknown, former ?? .unknown)
    }

    private mutating func apply(
        _ header: RecordBatchHeader, at position: Int64, _ file: any File, _ index: Int
    ) throws(ReadFailure) {
        epochs.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: header.baseOffset)
        if header.isMirrorEnd { _ = producers.forgetAll() }
        guard header.hasProducerId, !PlantedBug.producersNotRestored.isOn else { return }
        var marker: EndTransactionMarker?
        if header.attributes.isControl {
            let batch = MutableBuffer(uninitializedCount: header.totalSize)
            _ = try file.read(into: batch.bytes, at: position, .blocking)
            if let view = try? RecordBatchView(UnsafeRawBufferPointer(batch.bytes)) {
                marker = EndTransactionMarker(controlBatch: view)
            }
            if marker == nil { return }
        }
        // A segment before the recovery point is replayed only if the snapshot at its end is lost.
        let isBacklog = index + 1 < segments.count && segments[index + 1].baseOffset < recoveryPoint
        _ = producers.evictIfFull(for: header.producerId, now: now)
        let completed = producers.apply(header, marker: marker, from: isBacklog ? .backlog : .recentCopy)
        if let completed, completed.isAborted {
            segments[index].abortedTransactions.append(AbortedTransaction(completed))
        }
    }

    private mutating func recordDamage(
        _ index: Int, at position: Int64, _ expectedOffset: Int64
    ) throws(ReadFailure) -> DamagedRange {
        // The end of the last segment's offsets is not known yet.
        let next = index + 1 < segments.count ? segments[index + 1].baseOffset : nil
        let range = try segments[index].examineDamage(
            at: position, expectedOffset: expectedOffset, limit: min(next ?? .max, segments[index].reach),
            end: next ?? recoveryPoint, location)
        try skip(range, in: index)
        return range
    }

    /// Reports a damaged range, and makes up for what its batches would have told.
    private mutating func skip(_ range: DamagedRange, in index: Int) throws(ReadFailure) {
        reportDamage(range)
        if range.offsets.overlaps(replayedTo..<Int64.max) {
            try markOpenTransactionsUndecided(before: range.offsets.lowerBound)
        }
        if index + 1 < segments.count, range.offsets.upperBound == segments[index + 1].baseOffset {
            // Whole segments may be missing here. Retention must not take their records for as old as this segment.
            segments[index].lastModified = max(segments[index].lastModified, segments[index + 1].lastModified)
        }
        // For epochs that began within the damage, the file is the only source.
        for entry in storedEpochs.entries where range.offsets.contains(entry.startOffset) {
            epochs.assign(entry.epoch, startOffset: entry.startOffset)
        }
    }

    private mutating func reportDamage(_ range: DamagedRange) {
        events.append(
            .damaged(offsets: range.offsets, bytes: range.positions.upperBound - range.positions.lowerBound))
    }
}

extension Segment {
    fileprivate mutating func forgetIndexes() {
        offsetIndex = SparseIndex()
        timeIndex = SparseIndex()
        storedAbortedTransactions = 0
        size = 0
        nextOffset = baseOffset
        maxTimestamp = -1
        maxTimestampOffset = -1
        isNewestTimeConfirmed = true
        bytesSinceIndexEntry = 0
    }

    /// Keeps the index entries of batches that end before `offset`. Reading then begins at the last of these batches.
    /// Throws `badIndex` if an entry is damaged.
    fileprivate mutating func keepIndexes(
        endingBefore offset: Int64, isClean: Bool, _ location: LogLocation
    ) throws(ReadFailure) -> Start {
        let base = baseOffset
        if isClean, offsetIndex.last.map({ base + Int64($0.relativeOffset) < offset }) ?? true {
            return try keepWholeIndexes(location)
        }
        let offsetFile = try openOffsetIndex(location)
        let timeFile = try openTimeIndex(location)
        let index = offsetIndex
        guard
            let found = try index.floor({ offsetFile }, .blocking, where: { base + Int64($0.relativeOffset) < offset })
        else {
            forgetIndexes()
            return Start(position: 0, expectedOffset: base)
        }
        if !isClean { try checkRising(index, found.index, offsetFile) }
        let start = try start(location, .blocking) { entry, _ in entry.relativeOffset <= found.entry.relativeOffset }
        guard start.position == Int64(found.entry.position) else { throw .badIndex }
        let times = timeIndex
        let time = try times.floor({ timeFile }, .blocking) { $0.relativeOffset <= found.entry.relativeOffset }
        offsetIndex = SparseIndex(storedCount: found.index + 1, last: found.entry)
        timeIndex = SparseIndex(storedCount: time.map { $0.index + 1 } ?? 0, last: time?.entry)
        maxTimestamp = time?.entry.timestamp ?? -1
        maxTimestampOffset = time.map { base + Int64($0.entry.relativeOffset) } ?? -1
        try confirmNewestTime(upTo: start.position, location, .blocking)
        bytesSinceIndexEntry = 0
        return start
    }

    /// After a clean stop the index files are complete, and only the batches behind the last entry have to be read.
    private mutating func keepWholeIndexes(_ location: LogLocation) throws(ReadFailure) -> Start {
        bytesSinceIndexEntry = 0
        let start = try start(location, .blocking) { _, _ in true }
        try confirmNewestTime(upTo: start.position, location, .blocking)
        return start
    }

    /// Throws `badIndex` unless the entries rise: after a power loss any page of the file may be missing.
    private func checkRising(_ index: OffsetIndex, _ last: Int, _ file: any File) throws(ReadFailure) {
        let entries = try index.entries(in: 0..<(last + 1), of: file, .blocking)
        for (before, entry) in zip(entries, entries.dropFirst())
        where entry.relativeOffset <= before.relativeOffset || entry.position <= before.position { throw .badIndex }
    }
}
