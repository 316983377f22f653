import MartletBytes
import MartletKafkaClientCore
import MartletMetadata
import MartletTopicRecords

/// The position in a cursor, and the content of the id of an event.
///
///     version                      1 byte
///     has leader epochs            1 byte, always true when it is written
///     topic id                     16 bytes
///     unavailable partitions       their count, then each number, as varints
///     ranges, up to the end        partition (varint), first offset (varlong), length (varlong),
///                                  and the leader epoch (varint, -1 if unknown) if it has epochs
///
/// The first format is written at format level 0, and always read.
/// It has no version, and has each leader epoch as an empty range before the real one.
extension RecordSelection {
    /// No topic id begins with the bytes 0xF8 to 0xFB, since its text would begin with `-`. So these versions cannot be
    /// mistaken for the first format.
    private static let version: UInt8 = 0xF8
    /// Stands for the length of a range without an end.
    private static let unbounded: Int64 = -1
    /// The whole has to fit into a URL or a header. In the first format the largest selections do so only without epochs.
    private static let maximumPartitionsWithEpochs = RecordQuery.maximumPartitions / 2

    func encoded(at level: FormatLevel) -> [UInt8] {
        level.hasVersionedCursors ? encodedWithVersion : encodedInFirstFormat
    }

    private var nonEmptyRanges: [(key: TopicPartition, value: Range<Int64>)] {
        ranges.sorted { $0.key < $1.key }.filter { !$0.value.isEmpty }
    }

    private var encodedWithVersion: [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.version)
        writer.write(true)
        writeTopic(into: &writer)
        for (partition, range) in nonEmptyRanges {
            write(range, of: partition, into: &writer)
            writer.writeVarint(leaderEpochs[partition] ?? -1)
        }
        return writer.bytes
    }

    private var encodedInFirstFormat: [UInt8] {
        let hasRoomForEpochs = ranges.count <= Self.maximumPartitionsWithEpochs
        var writer = ByteWriter()
        writeTopic(into: &writer)
        for (partition, range) in nonEmptyRanges {
            let epoch = Int64(leaderEpochs[partition] ?? -1)
            if hasRoomForEpochs, epoch >= 0 { write(epoch..<epoch, of: partition, into: &writer) }
            write(range, of: partition, into: &writer)
        }
        return writer.bytes
    }

    private func writeTopic(into writer: inout ByteWriter) {
        writer.write(topicID)
        writer.writeVarint(Int32(unavailable.count))
        for partition in unavailable { writer.writeVarint(partition) }
    }

    private func write(_ range: Range<Int64>, of partition: TopicPartition, into writer: inout ByteWriter) {
        writer.writeVarint(partition.partition)
        writer.writeVarlong(range.lowerBound)
        writer.writeVarlong(range.upperBound == .max ? Self.unbounded : range.upperBound - range.lowerBound)
    }

    /// Reads what `encoded` has written; nil if it is malformed. An event's id is not signed, so this may be anything.
    static func decode(_ bytes: [UInt8], topic: String) -> RecordSelection? {
        try? bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            let hasVersion = bytes.first == version
            if hasVersion { _ = try cursor.uint8() }
            let hasEpochs = hasVersion ? try cursor.bool() : false
            let id = try cursor.uuid()
            let unavailableCount = try cursor.varint()
            var unavailable: [Int32] = []
            while unavailable.count < unavailableCount { unavailable.append(try cursor.varint()) }
            var ranges = OffsetRanges()
            var leaderEpochs: [TopicPartition: Int32] = [:]
            while cursor.remaining > 0 {
                let partition = try cursor.varint()
                let start = try cursor.varlong()
                let length = try cursor.varlong()
                let leaderEpoch = hasEpochs ? try cursor.varint() : -1
                guard start >= 0, start < Int64.max else { return nil }
                guard length >= unbounded, length <= Int64.max - start else { return nil }
                let key = TopicPartition(topic: topic, partition: partition)
                if leaderEpoch >= 0 { leaderEpochs[key] = leaderEpoch }
                switch length {
                case 0 where hasVersion: return nil
                case 0: leaderEpochs[key] = Int32(exactly: start)
                case unbounded: ranges[key] = start..<Int64.max
                default: ranges[key] = start..<start + length
                }
            }
            var selection = RecordSelection(topic: topic, topicID: id, ranges: ranges, unavailable: unavailable)
            selection.leaderEpochs = leaderEpochs
            return selection
        }
    }
}
