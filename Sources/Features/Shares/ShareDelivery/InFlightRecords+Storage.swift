import BugInjection
import Bytes
import KafkaMessages

/// A stored range is five varints: its distance from the one before, its length, its deliveries, its first portion, and its state.
/// That is the rest of its pause in milliseconds, or one of the two codes here. Locks are not stored: an acquired record is
/// available after a restart, and the delivery under way does not count.
extension InFlightRecords {
    private static let (rejected, exhausted): (Int64, Int64) = (-1, -2)

    /// - Parameter wall: milliseconds since 1970.
    /// - Throws: if the ranges are malformed.
    public init(_ value: SharePartitionValue, now: Int64, wall: Int64) throws(DecodeError) {
        guard value.nextOffset >= 0 else { throw .invalidLength }
        (nextOffset, deadCount) = (value.nextOffset, value.deadCount)
        rewoundCount = value.rewoundCount
        let elapsed = max(wall &- value.writeTimestamp, 0)
        ranges = try value.ranges.withUnsafeBufferPointer { bytes throws(DecodeError) in
            var (cursor, end, ranges) = (ByteCursor(UnsafeRawBufferPointer(bytes)), Int64(0), [InFlightRange]())
            func read(_ least: Int64, _ most: Int64) throws(DecodeError) -> Int64 {
                let number = try cursor.varlong()
                guard least <= number, number <= most else { throw .invalidLength }
                return number
            }
            while cursor.remaining > 0 {
                let first = try end + read(0, value.nextOffset - end)
                end = try first + read(1, value.nextOffset - first)
                let (deliveries, portion, code) = try (
                    Int16(read(0, Int64(Int16.max))), read(0, .max), read(Self.exhausted, Int64(Int32.max))
                )
                let state: InFlightRange.State =
                    code < 0
                    ? .archiving(wasRejected: code == Self.rejected) : .available(from: now + max(code - elapsed, 0))
                ranges.append(
                    InFlightRange(offsets: first..<end, deliveries: deliveries, state: state, firstPortion: portion))
            }
            return ranges
        }
    }

    /// Sets the offsets, counts and ranges of a value.
    public func store(in value: inout SharePartitionValue, now: Int64, wall: Int64) {
        var writer = ByteWriter()
        var end: Int64 = 0
        for range in ranges {
            var (deliveries, code) = (range.deliveries, Int64(0))
            switch range.state {
            case .available(let from): code = max(from - now, 0)
            case .acquired where PlantedBug.acquiredRecordsNotStored.isOn: continue
            case .acquired: deliveries -= 1
            case .archiving where PlantedBug.archivingRecordsNotStored.isOn: continue
            case .archiving(let wasRejected): code = wasRejected ? Self.rejected : Self.exhausted
            }
            for number in [
                range.offsets.lowerBound - end, range.offsets.length, Int64(deliveries), range.firstPortion, code,
            ] { writer.writeVarlong(number) }
            end = range.offsets.upperBound
        }
        (value.ranges, value.writeTimestamp) = (writer.bytes, wall)
        (value.startOffset, value.nextOffset, value.deadCount) = (startOffset, nextOffset, deadCount)
        value.rewoundCount = rewoundCount
        (value.unfinishedCount, value.retryCount, value.archivingCount) = (
            count { _ in true }, count { $0.isWaitingForRetry }, count { $0.isArchiving }
        )
    }
}
