import MartletBytes
import MartletRegistryProtocol
import MartletSchemaClient
import MartletTextFormats

/// Finds the encoders for decoded records, which name their schemas in `keySchema` and `valueSchema`.
///
/// The named schema is used if the topic's subject has it, or if there is no such subject. Otherwise the record comes from
/// another topic or registry, and gets the subject's latest version.
package final class NamedSchemas {
    /// The encoders that were found. Work that continues on another thread takes them along.
    package struct Cache: Sendable {
        fileprivate var encoders: [Key: SchemaEncoder] = [:]

        package init() {}
    }

    fileprivate struct Key: Hashable {
        let subject: String
        let identifier: SchemaIdentifier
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
    func encoder(for identifier: SchemaIdentifier, subject: String, known: SchemaEncoder?) throws(LineError)
        -> SchemaEncoder
    {
        let key = Key(subject: subject, identifier: identifier)
        if let encoder = cache.encoders[key] { return encoder }
        guard cache.encoders.count < maximumCount else {
            throw LineError(description: "the records name more than \(maximumCount) schemas")
        }
        do {
            let encoder = try load(key, known: known)
            cache.encoders[key] = encoder
            return encoder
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
            let versions = try registry.schemas(of: key.subject, includingDeleted: false)
            version = versions.first { $0.has(key.identifier) } ?? version
        }
        if let known, known.writes(version) { return known }
        return try SchemaEncoder(version, registry)
    }
}

extension RegisteredSchema {
    fileprivate func has(_ identifier: SchemaIdentifier) -> Bool {
        switch identifier {
        case .id(let id): self.id == id
        case .guid(let guid): json["guid"]?.stringValue == guid.hyphenated
        }
    }
}
