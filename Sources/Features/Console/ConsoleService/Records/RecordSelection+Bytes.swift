import MartletBytes
import MartletKafkaClientCore
import MartletTopicRecords

/// The content of a cursor, and of the id of an event.
///
///     topic id                     16 bytes
///     unavailable partitions       their count, then each number, as varints
///     ranges, up to the end        partition (varint), first offset (varlong), length (varlong)
///
/// A leader epoch is written as an empty range before the partition's real one. So a broker of an earlier build, which
/// keeps the last range of each partition, reads the same positions.
extension RecordSelection {
    /// Stands for the length of a range without an end.
    private static let unbounded: Int64 = -1
    /// An epoch can double the size of a partition's entry, and the whole has to fit into a URL or a header.
    private static let maximumPartitionsWithEpochs = RecordQuery.maximumPartitions / 2

    var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(topicID)
        writer.writeVarint(Int32(unavailable.count))
        for partition in unavailable { writer.writeVarint(partition) }
        for (partition, range) in ranges.sorted(by: { $0.key < $1.key }) where !range.isEmpty {
            if let epoch = leaderEpochs[partition], epoch >= 0, ranges.count <= Self.maximumPartitionsWithEpochs {
                writer.writeVarint(partition.partition)
                writer.writeVarlong(Int64(epoch))
                writer.writeVarlong(0)
            }
            writer.writeVarint(partition.partition)
            writer.writeVarlong(range.lowerBound)
            writer.writeVarlong(range.upperBound == .max ? Self.unbounded : range.upperBound - range.lowerBound)
        }
        return writer.bytes
    }

    /// Reads what `encoded` has written; nil if it is malformed. An event's id is not signed, so this may be anything.
    static func decode(_ bytes: [UInt8], topic: String) -> RecordSelection? {
        try? bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            let id = try cursor.uuid()
            let unavailableCount = try cursor.varint()
            var unavailable: [Int32] = []
            while unavailable.count < unavailableCount { unavailable.append(try cursor.varint()) }
            var ranges = OffsetRanges()
            var leaderEpochs = LeaderEpochs()
            while cursor.remaining > 0 {
                let partition = try cursor.varint()
                let start = try cursor.varlong()
                let length = try cursor.varlong()
                guard start >= 0, start < Int64.max else { return nil }
                guard length >= unbounded, length <= Int64.max - start else { return nil }
                let key = TopicPartition(topic: topic, partition: partition)
                switch length {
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
