import MartletBytes
import MartletRegistryProtocol
import MartletSchemaClient
import MartletTextFormats

/// Finds the encoders for decoded records, which name their schemas in `keySchema` and `valueSchema`.
///
/// The named schema is used if the topic's subject has it, or if there is no such subject. Otherwise the record comes from
/// another topic or registry, and its value gets the subject's latest version. A key is refused then, since it would
/// become another key. For the same reason a key keeps a version that was deleted.
package final class NamedSchemas {
    /// The encoders that were found. Work that continues on another thread takes them along.
    package struct Cache: Sendable {
        fileprivate var encoders: [Key: SchemaEncoder] = [:]

        package init() {}
    }

    fileprivate struct Key: Hashable {
        let topic: String
        let part: RecordPart
        let identifier: SchemaIdentifier

        var subject: String { part.subject(ofTopic: topic) }
    }

    private let registry: RegistryClient
    private let maximumCount: Int
    package private(set) var cache: Cache

    /// - Parameter maximumCount: how many different schemas the records may name. Each has to be parsed.
    package init(registry: RegistryClient, maximumCount: Int, cache: Cache = Cache()) {
        self.cache = cache
        self.registry = registry
        self.maximumCount = maximumCount
    }

    /// Asks the registry once for each schema, and waits for its response.
    ///
    /// - Parameter known: an encoder for a version of the subject, which need not be parsed again.
    func encoder(for identifier: SchemaIdentifier, part: RecordPart, topic: String, known: SchemaEncoder?)
        throws(LineError)
        -> SchemaEncoder
    {
        let key = Key(topic: topic, part: part, identifier: identifier)
        if let encoder = cache.encoders[key] { return encoder }
        guard cache.encoders.count < maximumCount else {
            throw LineError(description: "the records name more than \(maximumCount) schemas")
        }
        do {
            let encoder = try load(key, known: known)
            cache.encoders[key] = encoder
            return encoder
        } catch let error as LineError {
            throw error
        } catch {
            throw LineError(description: "its schema with \(identifier) cannot be loaded: \(error)")
        }
    }

    private func load(_ key: Key, known: SchemaEncoder?) throws -> SchemaEncoder {
        var version: RegisteredSchema
        do {
            version = try registry.schema(key.subject, "latest")
        } catch let failure as SchemaFailure where failure.code == .subjectNotFound {
            return try SchemaEncoder(identifier: key.identifier, subject: key.subject, client: registry)
        }
        if !version.has(key.identifier) {
            let versions = try registry.schemas(of: key.subject, includingDeleted: key.part == .key)
            version = versions.first { $0.has(key.identifier) } ?? version
        }
        guard key.part == .value || version.has(key.identifier) else {
            throw LineError(
                description:
                    "its key has the schema with \(key.identifier), which \(key.subject) lacks, and would become "
                    + "another key; copy the record without decoding it, or convert it with 'martlet produce --key-schema'"
            )
        }
        if let known, known.writes(version) { return known }
        return try SchemaEncoder(version, registry)
    }
}

extension RegisteredSchema {
    var guid: UUID? { json["guid"]?.stringValue.flatMap { UUID(hyphenated: $0) } }

    fileprivate func has(_ identifier: SchemaIdentifier) -> Bool {
        switch identifier {
        case .id(let id): self.id == id
        case .guid(let guid): self.guid == guid
        }
    }
}
