import ArgumentParsing
import Bytes
import CommandSession
import KafkaClientCore
import PlainText
import SchemaClient
import SchemaCore
import SchemaRegistry
import TextFormats

/// The parts of a record that were decoded by their schemas.
typealias DecodedParts = [RecordPart: JSON]

/// Decodes keys and values by the schemas that they name, and asks the registry once for each.
package final class SchemaDecoder {
    private static let maximumWarnings = 10

    /// Why the registry cannot be asked. No record is printed after that.
    package private(set) var failure: (any Error)?
    private let client: RegistryClient
    private var schemas: [SchemaIdentifier: Result<(SchemaType, any ParsedSchema), PayloadError>] = [:]
    private var warnings = 0

    package init(_ client: RegistryClient) { self.client = client }

    /// A part that names no schema, or does not fit it, is left out. Returns nil after a `failure`.
    func decode(_ record: ConsumedRecord, of partition: TopicPartition) -> DecodedParts? {
        var parts = DecodedParts()
        for (part, bytes) in [(RecordPart.key, record.key), (.value, record.value)] where failure == nil {
            guard let bytes, let framed = try? FramedPayload(bytes, part, headers: record.headers) else { continue }
            do {
                let (type, schema) = try find(framed.identifier, part.subject(ofTopic: partition.topic))
                let (payload, indexes) = try framed.contents(as: type)
                parts[part] = try schema.decode(payload, messageIndexes: indexes)
            } catch let error as PayloadError {
                warn("the \(part) at offset \(record.offset) of \(partition) is printed as it is: \(error)")
            } catch {
                failure = error
            }
        }
        return failure == nil ? parts : nil
    }

    private func find(_ identifier: SchemaIdentifier, _ subject: String) throws -> (SchemaType, any ParsedSchema) {
        if let known = schemas[identifier] { return try known.get() }
        do {
            let response = try client.content(identifier, subject: subject)
            let (content, owner) = (try SchemaContent(response), response["subject"]?.stringValue ?? subject)
            schemas[identifier] = .success((content.type, try client.parse(content, of: owner)))
        } catch let failure as SchemaFailure where [.schemaNotFound, .invalidSchema].contains(failure.code) {
            schemas[identifier] = .failure(PayloadError(failure.description))
        }
        return try find(identifier, subject)
    }

    private func warn(_ text: String) {
        warnings += 1
        guard warnings <= SchemaDecoder.maximumWarnings else { return }
        let terminal = Terminal.current()
        let end = warnings == SchemaDecoder.maximumWarnings ? "; this is the last warning" : ""
        terminal.writeError("\(terminal.errorStyle.yellow("warning")): \(text.printable)\(end)\n")
    }
}
