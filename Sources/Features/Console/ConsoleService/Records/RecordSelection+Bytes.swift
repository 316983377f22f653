import Bytes
import KafkaClientCore
import TopicRecords

/// The content of a cursor, and of the id of an event.
extension RecordSelection {
    /// Stands for the length of a range without an end.
    private static let unbounded: Int64 = -1

    var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(topicID)
        writer.writeVarint(Int32(unavailable.count))
        for partition in unavailable { writer.writeVarint(partition) }
        for (partition, range) in ranges.sorted(by: { $0.key < $1.key }) where !range.isEmpty {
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
            while unavailable.count < count { unavailable.append(try cursor.varint()) }
            while cursor.remaining > 0 {
                let (partition, start, length) = try (cursor.varint(), cursor.varlong(), cursor.varlong())
                guard (0..<Int64.max).contains(start), (unbounded...Int64.max - start).contains(length) else {
                    return nil
                }
                ranges[TopicPartition(topic: topic, partition: partition)] =
                    start..<(length == unbounded ? .max : start + length)
            }
            return RecordSelection(topic: topic, topicID: id, ranges: ranges, unavailable: unavailable)
        }
    }
}
