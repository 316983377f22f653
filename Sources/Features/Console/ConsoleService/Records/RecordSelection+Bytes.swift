import Bytes
import KafkaClientCore
import TopicRecords

/// The content of a cursor, and of the id of an event.
///
/// A leader epoch is written as an empty range before the partition's real one. So a broker of an earlier build, which keeps
/// the last range of each partition, reads the same positions.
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

    /// nil if the bytes are malformed.
    static func decode(_ bytes: [UInt8], topic: String) -> RecordSelection? {
        try? bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            let (id, count) = try (cursor.uuid(), cursor.varint())
            var (unavailable, ranges) = ([Int32](), OffsetRanges())
            var leaderEpochs = LeaderEpochs()
            while unavailable.count < count { unavailable.append(try cursor.varint()) }
            while cursor.remaining > 0 {
                let (partition, start, length) = try (cursor.varint(), cursor.varlong(), cursor.varlong())
                guard (0..<Int64.max).contains(start), (unbounded...Int64.max - start).contains(length) else {
                    return nil
                }
                let key = TopicPartition(topic: topic, partition: partition)
                if length == 0 {
                    leaderEpochs[key] = Int32(exactly: start)
                } else {
                    ranges[key] = start..<(length == unbounded ? .max : start + length)
                }
            }
            var selection = RecordSelection(topic: topic, topicID: id, ranges: ranges, unavailable: unavailable)
            selection.leaderEpochs = leaderEpochs
            return selection
        }
    }
}
