import BugInjection
import Bytes
import KafkaMessages

extension InFlightRecords {
    /// Loads a stored state. The time since it was written is deducted from its pauses.
    ///
    /// - Parameter wall: milliseconds since 1970.
    /// - Throws: if the ranges are malformed.
    public init(_ value: SharePartitionValue, now: Int64, wall: Int64) throws(DecodeError) {
        guard value.nextOffset >= 0 else { throw .invalidLength }
        nextOffset = value.nextOffset
        deadCount = value.deadCount
        rewoundCount = value.rewoundCount
        let elapsed = max(wall &- value.writeTimestamp, 0)
        ranges = try value.ranges.withUnsafeBufferPointer { bytes throws(DecodeError) in
            var cursor = ByteCursor(UnsafeRawBufferPointer(bytes))
            var ranges: [InFlightRange] = []
            while cursor.remaining > 0 {
                let previousEnd = ranges.last?.offsets.upperBound ?? 0
                let limits = previousEnd..<value.nextOffset
                ranges.append(try InFlightRange(from: &cursor, within: limits, now: now, elapsed: elapsed))
            }
            return ranges
        }
    }

    /// Sets the offsets, counts, ranges and timestamp of a value.
    public func store(in value: inout SharePartitionValue, now: Int64, wall: Int64) {
        var writer = ByteWriter()
        var previousEnd: Int64 = 0
        for range in ranges {
            if range.isAcquired, PlantedBug.acquiredRecordsNotStored.isOn { continue }
            if range.isArchiving, PlantedBug.archivingRecordsNotStored.isOn { continue }
            range.write(to: &writer, after: previousEnd, now: now)
            previousEnd = range.offsets.upperBound
        }
        value.ranges = writer.bytes
        value.writeTimestamp = wall
        value.startOffset = startOffset
        value.nextOffset = nextOffset
        value.deadCount = deadCount
        value.rewoundCount = rewoundCount
        value.unfinishedCount = unfinishedCount
        value.retryCount = count { $0.isWaitingForRetry }
        value.archivingCount = count { $0.isArchiving }
    }
}

/// A stored range is five varints: its distance from the one before, its length, its deliveries, its first portion, and
/// its state. The state is the rest of its pause in milliseconds, or one of two negative codes.
extension InFlightRange {
    private static let rejectedCode: Int64 = -1
    private static let deliveryLimitCode: Int64 = -2

    fileprivate init(from cursor: inout ByteCursor, within limits: Range<Int64>, now: Int64, elapsed: Int64)
        throws(DecodeError)
    {
        let distance = try cursor.varlong(atLeast: 0, atMost: limits.length)
        let length = try cursor.varlong(atLeast: 1, atMost: limits.length - distance)
        let first = limits.lowerBound + distance
        offsets = first..<first + length
        deliveries = Int16(try cursor.varlong(atLeast: 0, atMost: Int64(Int16.max)))
        firstPortion = try cursor.varlong(atLeast: 0, atMost: .max)
        switch try cursor.varlong(atLeast: Self.deliveryLimitCode, atMost: Int64(Int32.max)) {
        case Self.rejectedCode: state = .archiving(wasRejected: true)
        case Self.deliveryLimitCode: state = .archiving(wasRejected: false)
        case let pause: state = .available(from: now + max(pause - elapsed, 0))
        }
    }

    /// Locks are not stored: an acquired record is available after a restart, and its present delivery does not count.
    fileprivate func write(to writer: inout ByteWriter, after previousEnd: Int64, now: Int64) {
        let endedDeliveries = isAcquired ? deliveries - 1 : deliveries
        let stateCode: Int64 =
            switch state {
            case .available(let from): max(from - now, 0)
            case .acquired: 0
            case .archiving(let wasRejected): wasRejected ? Self.rejectedCode : Self.deliveryLimitCode
            }
        writer.writeVarlong(offsets.lowerBound - previousEnd)
        writer.writeVarlong(offsets.length)
        writer.writeVarlong(Int64(endedDeliveries))
        writer.writeVarlong(firstPortion)
        writer.writeVarlong(stateCode)
    }
}

extension ByteCursor {
    fileprivate mutating func varlong(atLeast minimum: Int64, atMost maximum: Int64) throws(DecodeError) -> Int64 {
        let number = try varlong()
        guard minimum <= number, number <= maximum else { throw .invalidLength }
        return number
    }
}
