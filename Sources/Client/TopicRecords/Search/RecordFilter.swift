import MartletBytes
import MartletFilterLanguage
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTextFormats

/// Decides whether records meet some conditions. Keys and values are compared as bytes and, if they can be decoded, as JSON.
package final class RecordFilter {
    /// .NET's writers put it before JSON.
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    package let decoder: RecordDecoder
    /// Values that might have the fields, but only begin like JSON, or are too large for the decoder.
    package private(set) var malformedCount = 0
    private let key: Needle?
    /// The key's bytes in the format of the topic's keys; nil without a format.
    private let encodedKey: Needle?
    private let excludedKeys: Set<[UInt8]>
    private let text: Needle?
    private let headers: [(name: Needle, value: Needle?)]
    private let fields: [FieldCondition]
    private let evaluator: FilterEvaluator?
    private let offsets: [Int32: Set<Int64>]?
    /// Those of `fields` whose path no record has had so far.
    private var unseenFields: [FieldCondition]
    private var hasComparedRecord = false
    /// The first record for which the expression has reached its limit of work.
    private var costlyRecord: (partition: TopicPartition, offset: Int64)?

    /// - Parameter limitsWork: whether an expression may take only a bounded time for each record, as it must in a broker.
    package init(
        _ conditions: RecordConditions = RecordConditions(), decoder: RecordDecoder = RecordDecoder(),
        limitsWork: Bool = false
    ) {
        self.decoder = decoder
        key = conditions.key.map(Needle.init(bytes:))
        encodedKey = conditions.key.flatMap { decoder.formats.key?.encode(text: $0) }.map(Needle.init(bytes:))
        excludedKeys = conditions.excludedKeys
        text = conditions.text.map { Needle($0, ignoresCase: conditions.ignoresCase) }
        headers = conditions.headers.map {
            let parts = $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map { Needle($0) }
            return (parts[0], parts.dropFirst().first)
        }
        fields = conditions.fields
        unseenFields = conditions.fields
        evaluator = conditions.expression.map { FilterEvaluator($0, limitsWork: limitsWork) }
        offsets = conditions.offsets
    }

    /// Why the filter can no longer decide. Whoever uses it has to stop, since a record that it has refused may match.
    package var failure: ClientError? {
        if let failure = decoder.schemas?.failure { return ClientError(.disconnected, "\(failure)") }
        guard let costlyRecord else { return nil }
        return ClientError(
            .broker(.invalidRequest),
            "the filter takes too much work for offset \(costlyRecord.offset) of \(costlyRecord.partition): "
                + "simplify it, or use 'martlet consume', which has no such limit")
    }

    /// The fields of the conditions that none of the compared records has had. It is empty until one was compared.
    package var missingFields: [String] {
        guard hasComparedRecord else { return [] }
        return unseenFields.map(\.field) + (evaluator?.missingFields ?? [])
    }

    var expressionUsesKeyOrValue: Bool { evaluator?.usesKey == true || evaluator?.usesValue == true }

    var undecodedCount: Int { malformedCount + (decoder.schemas?.mismatchCount ?? 0) }

    /// Whether the expression may have taken more than a few milliseconds for the last record.
    var wasCostly: Bool { evaluator?.wasCostly == true }

    /// Whether a search should look at the clock before it compares a record.
    ///
    /// One response of compressed batches may take seconds, and a schema or an expression can make a small record costly.
    /// The first record is always compared, so that a search advances.
    @inline(__always)
    func isWorthReadingClock(before record: ConsumedRecord, comparedCount: Int) -> Bool {
        guard comparedCount > 0 else { return false }
        return comparedCount % 32 == 31 || record.size > 4_096 || record.namesSchema || wasCostly
    }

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
        let stored = encodedKey?.bytes ?? encodeBySchema(key: key.bytes, of: topic) ?? key.bytes
        return TopicPartition(topic: topic, partition: Partitioner.partition(ofKey: stored, count: count))
    }

    private func encodeBySchema(key: [UInt8], of topic: String) -> [UInt8]? {
        guard let registry = decoder.schemas?.client else { return nil }
        let subject = RecordPart.key.subject(ofTopic: topic)
        let encoder = try? SchemaEncoder(subject: subject, version: "latest", message: nil, registry)
        return try? encoder?.encode(text: key, as: .key)
    }

    package func matches(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        if let offsets, offsets[partition.partition]?.contains(record.offset) != true { return false }
        hasComparedRecord = true
        // These two see every record, so that `missingFields` does not depend on the other conditions.
        let hasFields = fields.isEmpty || hasFields(record, in: partition)
        if let evaluator, !satisfies(evaluator, record: record, in: partition) { return false }
        guard hasFields, hasHeaders(record) else { return false }
        if let key, !hasKey(key, record: record, in: partition) { return false }
        if let text, !contains(text, record: record, in: partition) { return false }
        return true
    }

    private func hasHeaders(_ record: ConsumedRecord) -> Bool {
        headers.allSatisfy { name, value in
            record.headers.contains { name.equals($0.key) && value?.equals($0.value) != false }
        }
    }

    private func hasKey(_ key: Needle, record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        if !excludedKeys.isEmpty, let stored = record.key, excludedKeys.contains(Array(stored)) { return false }
        if key.equals(record.key) { return true }
        if decoder.formats.key != nil { return encodedKey?.equals(record.key) == true }
        guard let json = decoder.decode(.key, of: record, in: partition)?.json else { return false }
        return json.stringValue?.utf8.elementsEqual(key.bytes) == true || json == (try? JSON(key.bytes))
    }

    private func contains(_ text: Needle, record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        func occurs(in decoded: DecodedPart?) -> Bool {
            decoded?.json.serialized.withUnsafeBytes { text.occurs(inTextOrJSON: $0) } ?? false
        }
        return text.occurs(inTextOrJSON: record.value) || text.occurs(inTextOrJSON: record.key)
            || record.headers.count > 0
                && record.headers.contains { text.occurs(in: $0.key) || text.occurs(inTextOrJSON: $0.value) }
            || occurs(in: decoder.decode(.value, of: record, in: partition))
            || occurs(in: decoder.decode(.key, of: record, in: partition))
    }

    // MARK: FIELD=VALUE

    private func hasFields(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        if let decoded = decoder.decode(.value, of: record, in: partition, withDefaults: true) {
            return decoded.json.serialized.withUnsafeBytes(hasFields(json:))
        }
        return record.value.map(hasFields(json:)) ?? false
    }

    private func hasFields(json value: UnsafeRawBufferPointer) -> Bool {
        let mayMatch = fields.allSatisfy { $0.mayBeMet(by: value) }
        guard mayMatch || mayHaveUnseenField(json: value) else { return false }
        let text = UnsafeRawBufferPointer(rebasing: value.dropFirst(value.starts(with: Self.byteOrderMark) ? 3 : 0))
        var isWellFormed = false
        let isMatch =
            text.count <= decoder.schemas?.maximumBytes ?? .max
            && TokenizedJSON.test(text) { json in
                isWellFormed = true
                unseenFields.removeAll { $0.isPresent(in: json) }
                return mayMatch && fields.allSatisfy { $0.isMet(by: json) }
            }
        if mayMatch, !isWellFormed, let first = text.first(where: { $0 > UInt8(ascii: " ") }), "{[".utf8.contains(first)
        {
            malformedCount += 1
        }
        return isMatch
    }

    private func mayHaveUnseenField(json value: UnsafeRawBufferPointer) -> Bool {
        !unseenFields.isEmpty && unseenFields.contains { $0.mayBePresent(in: value) }
    }

    // MARK: Expressions

    private func satisfies(_ evaluator: FilterEvaluator, record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        guard costlyRecord == nil else { return false }
        let verdict = withPart(.key, of: record, in: partition, decodes: evaluator.usesKey) { key in
            withPart(.value, of: record, in: partition, decodes: evaluator.usesValue) { value in
                evaluator.evaluate(
                    FilterInput(
                        partition: partition.partition, offset: record.offset, timestamp: record.timestamp, key: key,
                        value: value, headers: record.headers))
            }
        }
        switch verdict {
        case .match: return true
        case .mismatch: break
        case .malformed: malformedCount += 1
        case .tooCostly: costlyRecord = (partition, record.offset)
        }
        return false
    }

    /// Lends the key or the value to `body`, as JSON if it can be decoded.
    @inline(__always)
    private func withPart(
        _ part: RecordPart, of record: ConsumedRecord, in partition: TopicPartition, decodes: Bool,
        body: (FilterInput.Part) -> FilterEvaluator.Verdict
    ) -> FilterEvaluator.Verdict {
        guard decodes, let decoded = decoder.decode(part, of: record, in: partition, withDefaults: true) else {
            return body(FilterInput.Part(stored: part == .key ? record.key : record.value))
        }
        return decoded.json.serialized.withUnsafeBytes { json in
            guard evaluator?.testsPresence == true, case .schema(_, message: .some) = decoded.encoding,
                let setFields = decoder.decode(part, of: record, in: partition)
            else { return body(.decoded(json)) }
            return setFields.json.serialized.withUnsafeBytes { body(.message(withDefaults: json, withoutDefaults: $0)) }
        }
    }
}
