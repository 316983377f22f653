import MartletAvroSchemas
import MartletBytes
import MartletKafkaClientCore
import MartletProtobufSchemas
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaCore
import MartletSchemaRegistry
import MartletTextFormats

/// Decodes keys and values by the schemas that they name, and asks the registry once for each.
package final class SchemaDecoder {
    /// A key or a value that names an unknown schema, or does not fit it.
    package struct Mismatch {
        package let part: RecordPart
        package let partition: TopicPartition
        package let offset: Int64
        package let schema: SchemaIdentifier
        package let error: PayloadError
    }

    private static let maximumCachedBytes = 16 << 20

    private let maximumBytes: Int
    /// Setting it makes the decoder load the schemas again that were unknown, or have failed.
    package var client: RegistryClient {
        didSet { for identifier in exchange(&mismatched, with: []) { schemas[identifier] = nil } }
    }
    package var onMismatch: (Mismatch) -> Void = { _ in }
    package private(set) var mismatchCount = 0
    /// Why the last part that was a mismatch could not be decoded.
    private(set) var lastError: PayloadError?
    /// Why the registry cannot be asked. Nothing is decoded after that.
    package private(set) var failure: (any Error)?
    private var schemas: [SchemaIdentifier: Result<(SchemaType, any ParsedSchema), PayloadError>] = [:]
    private var mismatched: Set<SchemaIdentifier> = []
    private var cachedBytes = 0

    /// - Parameter maximumBytes: larger parts are mismatches, and so are those whose JSON would be many times as large.
    package init(_ client: RegistryClient, maximumBytes: Int = .max) {
        self.client = client
        self.maximumBytes = maximumBytes
    }

    /// Returns nil if the part names no schema, or does not fit it.
    ///
    /// - Parameter forFilter: whether a field has the same path in every record. Protobuf's fields that have their default
    ///   values are then included, and the values of Avro's unions are not wrapped.
    @inline(__always)
    func decode(_ part: RecordPart, of record: ConsumedRecord, in partition: TopicPartition, forFilter: Bool = false)
        -> DecodedPart?
    {
        record.framed(part).flatMap { decode($0, part, at: record.offset, in: partition, forFilter) }
    }

    private func decode(
        _ framed: FramedPayload, _ part: RecordPart, at offset: Int64, in partition: TopicPartition,
        _ forFilter: Bool
    )
        -> DecodedPart?
    {
        guard failure == nil else { return nil }
        do {
            let (type, schema) = try find(framed.identifier, part.subject(ofTopic: partition.topic))
            let (payload, indexes) = try framed.contents(as: type)
            guard payload.count <= maximumBytes else { throw PayloadError("it is too large to decode") }
            let json =
                switch schema {
                case let avro as AvroSchema:
                    try avro.decode(payload, within: maximumBytes / 8, namingBranches: !forFilter)
                case let protobuf as ProtobufSchema:
                    try protobuf.decode(payload, messageIndexes: indexes, withDefaults: forFilter)
                default: try schema.decode(payload, messageIndexes: indexes)
                }
            let message = type == .protobuf ? schema.recordName(messageIndexes: indexes) : nil
            return DecodedPart(
                json: json, encoding: .schema(framed.identifier, message: message), decodedBy: (type, schema))
        } catch let error as PayloadError {
            mismatchCount += 1
            lastError = error
            mismatched.insert(framed.identifier)
            onMismatch(
                Mismatch(part: part, partition: partition, offset: offset, schema: framed.identifier, error: error))
        } catch {
            failure = error
        }
        return nil
    }

    private func find(_ identifier: SchemaIdentifier, _ subject: @autoclosure () -> String) throws -> (
        SchemaType, any ParsedSchema
    ) {
        if let known = schemas[identifier] { return try known.get() }
        if cachedBytes > Self.maximumCachedBytes {
            schemas = [:]
            mismatched = []
            cachedBytes = 0
        }
        do {
            let response = try client.content(identifier, subject: subject())
            let content = try SchemaContent(response)
            let schema = try client.parse(
                content, of: response["subject"]?.stringValue ?? subject(), by: content.type.parse)
            schemas[identifier] = .success((content.type, schema))
            cachedBytes += schema.estimatedMemoryBytes
        } catch let failure as SchemaFailure where [.schemaNotFound, .invalidSchema, .forbidden].contains(failure.code)
        {
            schemas[identifier] = .failure(PayloadError(failure.description))
            cachedBytes += 4_096
        }
        return try find(identifier, subject())
    }
}

extension ConsumedRecord {
    package var namesSchema: Bool { framed(.value) != nil || framed(.key) != nil }

    /// The key or the value, if it names a schema. Id 0 does not count: that is how a number in eight bytes begins.
    @inline(__always)
    package func framed(_ part: RecordPart) -> FramedPayload? {
        guard let bytes = part == .key ? key : value, headers.count > 0 || bytes.first ?? .max <= 1,
            let framed = try? FramedPayload(bytes, part, headers: headers), framed.identifier != .id(0)
        else { return nil }
        return framed
    }
}
