import MartletBytes
import MartletFilterLanguage
import MartletKafkaClientCore
import MartletProtobufSchemas
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTextFormats

/// Decides whether records meet some conditions. Keys and values are compared as bytes and, if they can be decoded, as JSON.
package final class RecordFilter {
    package enum Verdict {
        case match
        case mismatch
        /// No condition rules the record out, and at least one could not be applied to it.
        case unjudged(UnjudgedRecords.Record)
    }

    /// The result of one condition, or of several.
    private enum Outcome {
        case met
        case unmet
        case unknown(reason: String)

        init(isMet: Bool) { self = isMet ? .met : .unmet }

        /// As with CEL's `&&`, a condition that is not met decides, even if another is unknown.
        @inline(__always)
        mutating func require(_ other: @autoclosure () -> Outcome) {
            switch self {
            case .met: self = other()
            case .unmet: break
            case .unknown:
                if case .unmet = other() { self = .unmet }
            }
        }
    }

    package let decoder: RecordDecoder
    package let conditions: RecordConditions
    /// The records that `matches` could not judge.
    package private(set) var unjudged = UnjudgedRecords()
    /// Is called with the first of `unjudged`.
    package var onFirstUnjudged: (UnjudgedRecords.Record) -> Void = { _ in }
    private let key: Needle?
    /// The key's bytes in the format of the topic's keys; nil without a format.
    private let encodedKey: Needle?
    /// The key's `comparableText`; nil if it is not JSON.
    private let keyAsJSON: [UInt8]?
    /// The same for the Protobuf message of the last record that had one.
    private var keyAsMessage: (schema: SchemaIdentifier, message: String, text: [UInt8]?)?
    /// The stored keys that do not match, although they are decoded to `key`.
    private var excludedKeys: [TopicPartition: Set<[UInt8]>] = [:]
    private let text: Needle?
    private let headers: [(name: Needle, value: Needle?)]
    /// One for the conditions on fields, and one for the expression. Within one evaluation, an error in the first would count
    /// even if the second rules the record out by a missing field.
    private let evaluators: [FilterEvaluator]
    private let offsets: [Int32: Set<Int64>]?
    private let times: TimeRange
    private var hasComparedRecord = false

    /// - Parameter limitsWork: whether an expression may take only a bounded time for each record, as it must in a broker.
    package init(
        _ conditions: RecordConditions = RecordConditions(), decoder: RecordDecoder = RecordDecoder(),
        limitsWork: Bool = false
    ) {
        self.decoder = decoder
        self.conditions = conditions
        key = conditions.key.map(Needle.init(bytes:))
        encodedKey = conditions.key.flatMap { decoder.formats.key?.encode(text: $0) }.map(Needle.init(bytes:))
        keyAsJSON = conditions.key.flatMap { try? JSON($0) }?.comparableText
        text = conditions.text.map { Needle($0, ignoresCase: conditions.ignoresCase) }
        headers = conditions.headers.map {
            let parts = $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map { Needle($0) }
            return (parts[0], parts.dropFirst().first)
        }
        let expressions = [FilterExpression(allOf: conditions.fields), conditions.expression].compactMap { $0 }
        evaluators = expressions.map { FilterEvaluator($0, limitsWork: limitsWork) }
        offsets = conditions.offsets
        times = conditions.times
    }

    /// Why the filter can no longer decide. Whoever uses it has to stop, since a record that it has refused may match.
    package var failure: ClientError? {
        decoder.schemas?.failure.map { ClientError(.disconnected, "\($0)") }
    }

    /// The fields of the conditions that none of the compared records has had. It is empty until one was compared.
    package var missingFields: [String] {
        guard hasComparedRecord else { return [] }
        return evaluators.flatMap(\.missingFields)
    }

    /// Whether an expression may have taken more than a few milliseconds for the last record.
    var wasCostly: Bool { evaluators.contains { $0.wasCostly } }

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

    /// Prepares another pass over the same records, in which those of a partition with this stored key do not match.
    func restart(excludingKey storedKey: [UInt8], in partition: TopicPartition) {
        excludedKeys[partition, default: []].insert(storedKey)
        unjudged = UnjudgedRecords()
    }

    /// Returns whether a record matches, and counts it in `unjudged` if that is unknown.
    ///
    /// A caller that reports in steps, or that may read a record twice, uses `judge` and counts by itself.
    package func matches(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        switch judge(record, in: partition) {
        case .match: return true
        case .mismatch: return false
        case .unjudged(let unjudgedRecord):
            unjudged.add(unjudgedRecord)
            if unjudged.count == 1 { onFirstUnjudged(unjudgedRecord) }
            return false
        }
    }

    package func judge(_ record: ConsumedRecord, in partition: TopicPartition) -> Verdict {
        if let offsets, offsets[partition.partition]?.contains(record.offset) != true { return .mismatch }
        guard times.contains(record.timestamp) else { return .mismatch }
        hasComparedRecord = true
        var outcome = Outcome.met
        // The evaluators see every record, so that `missingFields` does not depend on the other conditions.
        for evaluator in evaluators {
            let evaluated = evaluate(record, in: partition, by: evaluator)
            outcome.require(evaluated)
        }
        outcome.require(Outcome(isMet: hasHeaders(record)))
        if let key { outcome.require(compareKey(of: record, in: partition, with: key)) }
        if let text { outcome.require(search(record, in: partition, for: text)) }
        switch outcome {
        case .met: return .match
        case .unmet: return .mismatch
        case .unknown(let reason):
            return .unjudged(UnjudgedRecords.Record(partition: partition, offset: record.offset, reason: reason))
        }
    }

    private func hasHeaders(_ record: ConsumedRecord) -> Bool {
        headers.allSatisfy { name, value in
            record.headers.contains { name.equals($0.key) && value?.equals($0.value) != false }
        }
    }

    private func compareKey(of record: ConsumedRecord, in partition: TopicPartition, with key: Needle) -> Outcome {
        if !excludedKeys.isEmpty, let stored = record.key, excludedKeys[partition]?.contains(Array(stored)) == true {
            return .unmet
        }
        if key.equals(record.key) { return .met }
        if decoder.formats.key != nil { return Outcome(isMet: encodedKey?.equals(record.key) == true) }
        switch decoder.read(.key, of: record, in: partition) {
        case .stored: return .unmet
        // Decoded keys are text, so a binary key can be equal only to the stored bytes.
        case .undecodable(_, let reason): return key.bytes.contains(0) ? .unmet : .unknown(reason: reason)
        case .decoded(let decoded):
            if decoded.json.stringValue?.utf8.elementsEqual(key.bytes) == true { return .met }
            let text = decoded.json.comparableText
            return Outcome(isMet: text == keyAsJSON || text == comparableText(of: key, asMessageOf: decoded))
        }
    }

    /// Protobuf writes the key `{"id": 7, "zone": 0}` so that it is read as `{"id": "7"}`. Both have to find the record.
    private func comparableText(of key: Needle, asMessageOf decoded: DecodedPart) -> [UInt8]? {
        guard case .schema(let identifier, let message?) = decoded.encoding,
            let schema = decoded.decodedBy?.schema as? ProtobufSchema
        else { return nil }
        if let last = keyAsMessage, last.schema == identifier, last.message == message { return last.text }
        guard let indexes = schema.messageIndexes(ofMessage: message) else { return nil }
        let payload = try? schema.encode(JSON(key.bytes), messageIndexes: indexes)
        let readBack = payload?.withUnsafeBytes { try? schema.decode($0, messageIndexes: indexes) }
        let text = readBack?.comparableText
        keyAsMessage = (schema: identifier, message: message, text: text)
        return text
    }

    private func search(_ record: ConsumedRecord, in partition: TopicPartition, for text: Needle) -> Outcome {
        func occurs(in part: ComparedPart) -> Bool {
            guard case .decoded(let decoded) = part else { return false }
            return decoded.json.serialized.withUnsafeBytes { text.occurs(inTextOrJSON: $0) }
        }
        let occursInBytes =
            text.occurs(inTextOrJSON: record.value) || text.occurs(inTextOrJSON: record.key)
            || record.headers.count > 0
                && record.headers.contains { text.occurs(in: $0.key) || text.occurs(inTextOrJSON: $0.value) }
        if occursInBytes { return .met }
        let value = decoder.read(.value, of: record, in: partition)
        if occurs(in: value) { return .met }
        let key = decoder.read(.key, of: record, in: partition)
        if occurs(in: key) { return .met }
        guard let reason = value.failure ?? key.failure else { return .unmet }
        return .unknown(reason: reason)
    }

    // MARK: Expressions

    private func evaluate(_ record: ConsumedRecord, in partition: TopicPartition, by evaluator: FilterEvaluator)
        -> Outcome
    {
        let key =
            evaluator.usesKey ? decoder.read(.key, of: record, in: partition, forFilter: true) : .stored(record.key)
        let value =
            evaluator.usesValue
            ? decoder.read(.value, of: record, in: partition, forFilter: true) : .stored(record.value)
        let verdict = lend(key, as: .key, of: record, in: partition, testsPresence: evaluator.testsPresence) { key in
            lend(value, as: .value, of: record, in: partition, testsPresence: evaluator.testsPresence) { value in
                evaluator.evaluate(
                    FilterInput(
                        partition: partition.partition, offset: record.offset, timestamp: record.timestamp, key: key,
                        value: value, headers: record.headers))
            }
        }
        switch verdict {
        case .match: return .met
        case .mismatch: return .unmet
        case .error(let error):
            let decodingFailure = error == .undecodable ? value.failure ?? key.failure : nil
            return .unknown(reason: decodingFailure ?? error.description)
        }
    }

    /// Lends the key or the value to `body`, as JSON if it was decoded.
    @inline(__always)
    private func lend(
        _ content: ComparedPart, as part: RecordPart, of record: ConsumedRecord, in partition: TopicPartition,
        testsPresence: Bool, to body: (FilterInput.Part) -> FilterEvaluator.Verdict
    ) -> FilterEvaluator.Verdict {
        switch content {
        case .stored(let bytes): return body(FilterInput.Part(stored: bytes))
        case .undecodable(let bytes, _): return body(.undecodable(bytes))
        case .decoded(let decoded):
            return decoded.json.serialized.withUnsafeBytes { json in
                guard testsPresence, case .schema(_, message: .some) = decoded.encoding else {
                    return body(.decoded(json))
                }
                guard let setFields = decoder.decode(part, of: record, in: partition) else {
                    return .error(.undecodable)
                }
                return setFields.json.serialized.withUnsafeBytes {
                    body(.message(withDefaults: json, withoutDefaults: $0))
                }
            }
        }
    }
}

extension JSON {
    /// Equal for values that differ only in the order of their members. Unlike `==`, it tells Unicode's two forms of `é` apart.
    fileprivate var comparableText: [UInt8] { withSortedMembers.serialized }

    private var withSortedMembers: JSON {
        if let elements { return .array(elements.map(\.withSortedMembers)) }
        guard let members else { return self }
        let sorted = members.sorted { Name($0.name) < Name($1.name) }
        return .object(sorted.map { Member($0.name, $0.value.withSortedMembers) })
    }
}
