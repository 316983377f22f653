import MartletBytes
import MartletFilterLanguage
import MartletKafkaClientCore
import MartletRegistryProtocol
import MartletSchemaCore

/// What the conditions of a `RecordFilter` can see of a key or a value.
enum ComparedPart {
    /// The bytes need no decoding; nil if the record has none.
    case stored(UnsafeRawBufferPointer?)
    case decoded(DecodedPart)
    case undecodable(UnsafeRawBufferPointer, reason: String)

    /// Why it cannot be decoded.
    var failure: String? {
        if case .undecodable(_, let reason) = self { reason } else { nil }
    }
}

extension RecordDecoder {
    /// Like `decode`, but tells a part without a schema from one whose schema is of no use.
    @inline(__always)
    func read(_ part: RecordPart, of record: ConsumedRecord, in partition: TopicPartition, forFilter: Bool = false)
        -> ComparedPart
    {
        guard let bytes = part == .key ? record.key : record.value else { return .stored(nil) }
        guard formats[part] != nil || record.framed(part) != nil else { return .stored(bytes) }
        if let decoded = decode(part, of: record, in: partition, forFilter: forFilter) { return .decoded(decoded) }
        // A format applies only where it fits. JSON that names its schema in a header can be read without that schema.
        guard formats[part] == nil, bytes.errorInJSONBrackets != nil else { return .stored(bytes) }
        guard let schemas, schemas.failure == nil, let error = schemas.lastError else {
            return .undecodable(bytes, reason: "the \(part) seems to have a schema, and no registry is available")
        }
        return .undecodable(bytes, reason: "the \(part) cannot be decoded: \(error)")
    }
}
