import MartletFiles
import MartletRecords

extension LogRecoverer {
    /// Gives each segment its `OffsetChecksums`: the stored ones, extended by the batches that they lack.
    mutating func recoverOffsetChecksums() throws(ReadFailure) {
        let mayHaveGaps = hasGaps || !storedOffsetChecksums.entries.isEmpty
        for (index, segment) in segments.enumerated() where !segment.isEmpty {
            if mayHaveGaps {
                segments[index].offsetChecksums = try offsetChecksums(of: segment)
            } else if !segment.isSealed || segment.baseOffset >= upgradeOffset {
                // The others stay unlisted, since an earlier version may have left gaps in them without a marker.
                segments[index].offsetChecksums = OffsetChecksums(size: segment.size, nextOffset: segment.nextOffset)
            }
            if !segment.isSealed, segments[index].offsetChecksums.lastBatch == nil,
                lastBatch?.positions.upperBound == segment.size
            {
                segments[index].offsetChecksums.lastBatch = lastBatch
            }
            // Recovery has compared only the batches' own checksums.
            if !segments[index].offsetChecksums.isEmpty { segments[index].verified.end = segment.size }
        }
        guard mayHaveGaps else { return }
        let file = OffsetChecksumFile(of: segments)
        guard file != storedOffsetChecksums else { return }
        try disk { () throws(FileError) in try file.storeOrRemove(in: location, sync: deferredSync == .none) }
    }

    /// The batch with which a segment is known to end. If a change of its offset were left for a read to find:
    ///
    /// 1. The log's last batch moves from offset 9 to 8, so the recovered log ends at 9.
    /// 2. The next record gets offset 9 again, and a group that has committed offset 10 skips it.
    func storedLastBatch(ofSegment index: Int) -> OffsetChecksum.Batch? {
        guard let stored = storedOffsetChecksums.entries[segments[index].baseOffset], !stored.isEmpty else {
            return nil
        }
        let end = index + 1 < segments.count ? segments[index + 1].baseOffset : recoveryPoint
        return stored.nextOffset == end ? stored.lastBatch : nil
    }

    /// It works on a copy of the segment, so no file stays open.
    private func offsetChecksums(of original: Segment) throws(ReadFailure) -> OffsetChecksums {
        var segment = original
        let stored = storedOffsetChecksums.entries[segment.baseOffset]
        if let stored, stored.size == segment.size, stored.nextOffset == segment.nextOffset { return stored }
        var checksums = OffsetChecksums(nextOffset: segment.baseOffset)
        do throws(ReadFailure) {
            if let stored, try segment.begins(withBatchesOf: stored, in: location) { checksums = stored }
            return try segment.repairingAsNeeded(location, .blocking) { (segment) throws(ReadFailure) in
                try segment.extending(checksums, in: location)
            }
        } catch {
            // A bad sector must not keep the log closed, or it could not be repaired.
            guard case .file(let cause) = error, !cause.isTransient else { throw error }
            return checksums
        }
    }
}

extension Segment {
    /// False if the segment has been compacted or has lost its end since the checksums were stored.
    fileprivate mutating func begins(
        withBatchesOf checksums: OffsetChecksums, in location: LogLocation
    ) throws(ReadFailure) -> Bool {
        guard checksums.size <= size, let last = checksums.lastBatch else { return false }
        let position = last.positions.lowerBound
        guard let header = try BatchSearch.header(in: try openLog(location), at: position, to: size) else {
            return false
        }
        let found = OffsetChecksum.Batch(header, at: position)
        // Compaction can put an equal batch with another offset at this position, but not in the active segment.
        return isSealed ? found == last : found.isSameExceptForOffset(as: last)
    }

    fileprivate mutating func extending(
        _ known: OffsetChecksums, in location: LogLocation
    ) throws(ReadFailure) -> OffsetChecksums {
        var checksums = known
        var walker = BatchWalker(
            try openLog(location), .blocking, from: known.size, to: size, expectedOffset: known.nextOffset,
            offsetLimit: offsetLimit, skipping: damage, window: BatchWalker.contentWindow)
        while let header = try walker.next() { checksums.add(header, at: walker.batchPosition) }
        return checksums
    }
}
