import MartletBytes
import MartletKafkaClientCore
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTextFormats

/// Conditions that a record has to meet, all of them. Keys and values are compared as bytes and, if they name a schema, decoded.
package final class RecordFilter {
    /// .NET's writers put it before JSON.
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    package let decoder: SchemaDecoder?
    /// Values that might have the fields, but only begin like JSON, or are too large for the decoder.
    package private(set) var malformedCount = 0
    private let key: Needle?
    private let text: Needle?
    private let headers: [(name: Needle, value: Needle?)]
    private let fields: [FieldCondition]
    private let offsets: [Int32: Set<Int64>]?

    /// - Parameters:
    ///   - key: the whole key.
    ///   - text: occurs in the key, the value or a header.
    ///   - headers: `NAME` or `NAME=VALUE`.
    ///   - offsets: only these records, by partition.
    package init(
        key: [UInt8]? = nil, text: String? = nil, headers: [String] = [], fields: [FieldCondition] = [],
        offsets: [Int32: Set<Int64>]? = nil, decoder: SchemaDecoder? = nil
    ) {
        (self.key, self.text) = (key.map(Needle.init(bytes:)), text.map { Needle($0) })
        (self.fields, self.offsets, self.decoder) = (fields, offsets, decoder)
        self.headers = headers.map {
            let parts = $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map { Needle($0) }
            return (parts[0], parts.dropFirst().first)
        }
    }

    var undecodedCount: Int { malformedCount + (decoder?.mismatchCount ?? 0) }

    /// The part of the ranges that can have a match.
    package func narrow(_ ranges: OffsetRanges) -> OffsetRanges {
        guard let offsets else { return ranges }
        var narrowed = OffsetRanges()
        for (partition, range) in ranges {
            let inside = offsets[partition.partition, default: []].filter(range.contains)
            if let first = inside.min(), let last = inside.max() { narrowed[partition] = first..<last + 1 }
        }
        return narrowed
    }

    /// Where Java's partitioner puts the key; nil if there is none, or the client does not know the topic.
    package func keyPartition(of topic: String, _ client: Client) -> TopicPartition? {
        guard let key, let count = client.metadata.topics[topic]?.partitions.count, count > 0 else { return nil }
        let encoded = try? decoder.map {
            try SchemaEncoder(
                subject: RecordPart.key.subject(ofTopic: topic), version: "latest", message: nil, $0.client
            )
            .encode(text: key.bytes, as: .key)
        }
        return TopicPartition(topic: topic, partition: Partitioner.partition(ofKey: encoded ?? key.bytes, count: count))
    }

    package func matches(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        if let offsets, offsets[partition.partition]?.contains(record.offset) != true { return false }
        for (name, value) in headers {
            guard record.headers.contains(where: { name.equals($0.key) && value?.equals($0.value) != false }) else {
                return false
            }
        }
        if let key, !key.equals(record.key) {
            guard let json = decoder?.decode(.key, of: record, in: partition)?.json,
                json.stringValue?.utf8.elementsEqual(key.bytes) == true || json == (try? JSON(key.bytes))
            else { return false }
        }
        if let text, !contains(text, record, partition) { return false }
        guard !fields.isEmpty else { return true }
        guard let decoded = decoder?.decode(.value, of: record, in: partition, withDefaults: true) else {
            return record.value.map(hasFields) ?? false
        }
        return decoded.json.serialized.withUnsafeBytes(hasFields)
    }

    private func contains(_ text: Needle, _ record: ConsumedRecord, _ partition: TopicPartition) -> Bool {
        func occurs(in decoded: DecodedPart?) -> Bool {
            decoded?.json.serialized.withUnsafeBytes { text.occurs(inTextOrJSON: $0) } ?? false
        }
        return text.occurs(inTextOrJSON: record.value) || text.occurs(inTextOrJSON: record.key)
            || record.headers.count > 0
                && record.headers.contains { text.occurs(in: $0.key) || text.occurs(inTextOrJSON: $0.value) }
            || occurs(in: decoder?.decode(.value, of: record, in: partition))
            || occurs(in: decoder?.decode(.key, of: record, in: partition))
    }

    private func hasFields(_ value: UnsafeRawBufferPointer) -> Bool {
        guard fields.allSatisfy({ $0.mayBeMet(by: value) }) else { return false }
        let text = UnsafeRawBufferPointer(rebasing: value.dropFirst(value.starts(with: Self.byteOrderMark) ? 3 : 0))
        var isWellFormed = false
        let isMatch =
            text.count <= decoder?.maximumBytes ?? .max
            && TokenizedJSON.test(text) { json in
                isWellFormed = true
                return fields.allSatisfy { $0.isMet(by: json) }
            }
        if !isWellFormed, let first = text.first(where: { $0 > UInt8(ascii: " ") }), "{[".utf8.contains(first) {
            malformedCount += 1
        }
        return isMatch
    }
}
