import MartletBytes
import MartletFiles
import MartletRecords

// A producer may give a record the timestamp -1, which means none. Such a record is not old: all that is known is that it
// is no newer than the last write to its segment. Kafka uses that time if no record of the segment has a timestamp.
// Martlet also uses it if some have one. Otherwise:
//
// 1. A segment gets one record with a timestamp, and from then on only records without.
// 2. `retention.ms` later, the segment expires with the records of the last second.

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
    /// Whether a record of the batch has no timestamp, as far as the header shows it.
    public var lacksTimestamp: Bool {
        guard min(baseTimestamp, maxTimestamp) < 0 || attributes.hasMixedTimestamps else { return false }
        return recordCount > 0 && attributes.timestampType == .createTime
    }
}

extension Log {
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
            try segments[index].findMissingTimestamps(location, mode)
            if let first = segments[index].firstOffsetWithoutTimestamp, first < offsets.upperBound {
                return max(first, offsets.lowerBound)
            }
        }
        return nil
    }
}

extension Segment {
    mutating func trackMissingTimestamp(at offset: Int64) {
        firstOffsetWithoutTimestamp = min(firstOffsetWithoutTimestamp ?? offset, offset)
    }

    /// Reads the headers of the batches, once after each opening of the segment. No index shows a missing timestamp.
    mutating func findMissingTimestamps(_ location: LogLocation, _ mode: ReadMode) throws(ReadFailure) {
        if areMissingTimestampsKnown { return }
        if mode == .cached { throw .needsDisk }
        try repairingAsNeeded(location, mode) { (segment) throws(ReadFailure) in
            var walker = BatchWalker(
                try segment.openLog(location), mode, from: 0, to: segment.writtenSize,
                expectedOffset: segment.baseOffset,
                offsetLimit: segment.offsetLimit, skipping: segment.damage)
            while let header = try walker.next() {
                if header.lacksTimestamp { return segment.trackMissingTimestamp(at: header.baseOffset) }
            }
        }
        areMissingTimestampsKnown = true
    }
}
