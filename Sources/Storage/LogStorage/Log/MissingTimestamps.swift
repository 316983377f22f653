import MartletBytes
import MartletFiles
import MartletRecords

// A producer may give a record the timestamp -1, which means none. Such a record is not old: all that is known is that it
// is no newer than the last write to its segment. Kafka uses that time if no record of the segment has a timestamp.
// Martlet also uses it if some have one. Otherwise:
//
// 1. A segment gets one record with a timestamp, and from then on only records without.
// 2. `retention.ms` later, the segment expires with the records of the last second.
//
// Neither an index nor a batch's header shows such a record. So a segment may have one until its records have been read,
// either by the verification of a produce or by `findMissingTimestamps`.

/// Selects the records of a time or later.
public struct TimestampBound: Sendable, Equatable {
    /// In milliseconds since 1970.
    public let timestamp: Int64
    /// Whether a record without a timestamp has the age that retention gives it. Otherwise it is ignored, as in Kafka.
    public let usesWriteTimes: Bool

    public init(timestamp: Int64, usesWriteTimes: Bool) {
        self.timestamp = timestamp
        self.usesWriteTimes = usesWriteTimes
    }
}

extension RecordBatchHeader {
    /// Whether the header alone shows that each record has a timestamp.
    var hasAllTimestamps: Bool {
        if recordCount == 0 { return true }
        let hasOneTimestamp = recordCount == 1 && baseTimestamp == maxTimestamp
        return maxTimestamp >= 0 && (hasOneTimestamp || attributes.timestampType == .logAppendTime)
    }
}

extension RecordBatchView {
    /// Whether a record has no timestamp, or cannot be read. It may decompress the batch.
    public func lacksTimestamp(using scratch: CodecScratch) -> Bool {
        if header.hasAllTimestamps { return false }
        guard header.maxTimestamp >= 0, let records = decompressedRecords(using: scratch) else { return true }
        let summary = try? RecordSummary(of: records, count: header.recordCount, baseTimestamp: header.baseTimestamp)
        return summary?.lacksTimestamp ?? true
    }
}

extension Log {
    /// Whether each record of the range is known to have a timestamp. It reads nothing.
    public func hasVerifiedTimestamps(in offsets: Range<Int64>) -> Bool {
        let later = segments.segments[segments.index(containing: offsets.lowerBound)...]
        let overlapping = later.prefix { $0.baseOffset < offsets.upperBound }
        return overlapping.allSatisfy { $0.hasVerifiedTimestamps(below: offsets.upperBound) }
    }

    /// Like `offset(forTimestamp:)`, but it also stops at records without a timestamp that may have been written at
    /// `timestamp` or later. The result then has the timestamp -1.
    public func firstOffset(notOlderThan timestamp: Int64) -> LogQueryResult<TimestampedOffset?> {
        let start = localStartOffset
        let epochs = epochs
        return beginQuery { (segments, mode) throws(ReadFailure) in
            let found = try segments.first(atOrAfter: timestamp, from: start, epochs, mode)
            let earlier = start..<max(found?.offset ?? .max, start)
            let offset = try segments.firstOffsetWithoutTimestamp(in: earlier, writtenSince: timestamp, mode)
            guard let offset else { return found }
            return TimestampedOffset(timestamp: -1, offset: offset, leaderEpoch: epochs.epoch(at: offset) ?? .unknown)
        }
    }
}

extension SegmentSet {
    fileprivate mutating func firstOffsetWithoutTimestamp(
        in offsets: Range<Int64>, writtenSince time: Int64, _ mode: ReadMode
    ) throws(ReadFailure) -> Int64? {
        for index in index(containing: offsets.lowerBound)..<segments.count {
            guard segments[index].baseOffset < offsets.upperBound else { break }
            guard segments[index].lastModified >= time else { continue }
            willRead(index)
            try segments[index].findMissingTimestamps(below: offsets.upperBound, location, mode)
            if let first = segments[index].firstOffsetWithoutTimestamp, first < offsets.upperBound {
                return max(first, offsets.lowerBound)
            }
        }
        return nil
    }
}

extension Segment {
    /// Whether each record below `end` is known to have a timestamp.
    func hasVerifiedTimestamps(below end: Int64) -> Bool { verifiedTimestampsEnd >= min(end, nextOffset) }

    /// Whether `retentionTimestamp` is before `limit`. It reads the records only if the result depends on them.
    mutating func isOlder(than limit: Int64, _ location: LogLocation, _ mode: ReadMode) throws(ReadFailure) -> Bool {
        if maxTimestamp < limit, lastModified >= limit { try findMissingTimestamps(below: nextOffset, location, mode) }
        return retentionTimestamp < limit
    }

    /// Reads the written records from `verifiedTimestampsEnd` on, until one has no timestamp.
    fileprivate mutating func findMissingTimestamps(
        below end: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) {
        if hasVerifiedTimestamps(below: end) || firstOffsetWithoutTimestamp != nil { return }
        if mode == .cached { throw .needsDisk }
        let start = verifiedTimestampsEnd
        try repairingAsNeeded(location, mode) { (segment) throws(ReadFailure) in
            try segment.verifyTimestamps(below: end, location, mode)
        }
        // The walk has stepped over damaged batches. Their age is unknown, and another replica can still repair them.
        let walked = start..<max(firstOffsetWithoutTimestamp ?? end, start)
        let skipped = damage.map(\.offsets).filter { $0.overlaps(walked) }
        if let firstSkipped = skipped.map(\.lowerBound).min() {
            verifiedTimestampsEnd = max(firstSkipped, start)
            firstOffsetWithoutTimestamp = verifiedTimestampsEnd
        }
        // Compaction may have left offsets without records at the end.
        if firstOffsetWithoutTimestamp == nil, writtenSize == size {
            verifiedTimestampsEnd = max(verifiedTimestampsEnd, min(end, nextOffset))
        }
    }

    private mutating func verifyTimestamps(
        below end: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) {
        guard var walker = try walker(from: verifiedTimestampsEnd, location, mode) else { return }
        let file = try openLog(location)
        let scratch = CodecScratch()
        while let header = try walker.next(), header.baseOffset < end {
            let lacksTimestamp = try withBatch(header, at: walker.batchPosition, of: file, mode) {
                $0.lacksTimestamp(using: scratch)
            }
            if lacksTimestamp {
                firstOffsetWithoutTimestamp = header.baseOffset
                return
            }
            verifiedTimestampsEnd = max(verifiedTimestampsEnd, header.nextOffset)
        }
    }
}
