import MartletAvroSchemas
import MartletBytes
import MartletRegistryProtocol
public import MartletSchemaCore
import Synchronization

/// Parses schemas with all that they refer to, and keeps the ones that were used last. Any thread may use it that may wait.
public final class SchemaParser: Sendable {
    private struct Source: Hashable {
        let type: SchemaType
        var text: Name
        let dependencies: [SchemaDependency]

        init(_ content: SchemaContent, in context: Name, of image: RegistryImage) throws(SchemaError) {
            type = content.type
            text = Name(content.text)
            dependencies = try content.dependencies(in: context) {
                image[VersionKey(subject: $0, version: $1)]?.content
            }
        }
    }

    /// Two generations: when the young one is full, the old one is dropped with all that was not used meanwhile.
    private struct Cache {
        /// The memory of a full generation, in bytes.
        static let capacity = 32 << 20

        var young: [Source: any ParsedSchema] = [:]
        var old: [Source: any ParsedSchema] = [:]
        var youngBytes = 0
        /// By the hash of the source. They outlast the parsed schemas, so that a long history is parsed once.
        var likenesses: [Int: Int] = [:]

        mutating func keep(_ schema: any ParsedSchema, for source: Source) {
            guard young.updateValue(schema, forKey: source) == nil else { return }
            youngBytes += source.dependencies.reduce(schema.estimatedMemoryBytes + source.text.text.utf8.count) {
                $0 + 4 * $1.text.utf8.count
            }
            if youngBytes > Cache.capacity {
                old = young
                young = [:]
                youngBytes = 0
            }
        }
    }

    private let cache = Mutex(Cache())

    public init() {}

    /// Parses a version of `image`.
    ///
    /// - Throws: `SchemaError` if the schema is invalid, or a reference cannot be resolved.
    public func parse(_ version: SchemaVersion, of image: RegistryImage) throws(SchemaError) -> any ParsedSchema {
        try parse(version.content, in: version.id.context, of: image)
    }

    func parse(_ content: SchemaContent, in context: Name, of image: RegistryImage) throws(SchemaError)
        -> any ParsedSchema
    {
        try parse(Source(content, in: context, of: image))
    }

    /// `ParsedSchema.likeness` of a version.
    func likeness(of version: SchemaVersion, of image: RegistryImage) throws(SchemaError) -> Int {
        let source = try Source(version.content, in: version.id.context, of: image)
        let key = source.hashValue
        if let known = cache.withLock({ $0.likenesses[key] }) { return known }
        let likeness = try parse(source).likeness
        cache.withLock { cache in
            if cache.likenesses.count >= 200_000 { cache.likenesses = [:] }
            cache.likenesses[key] = likeness
        }
        return likeness
    }

    private func parse(_ source: Source) throws(SchemaError) -> any ParsedSchema {
        let cached = cache.withLock { $0.young[source] ?? $0.old[source] }
        let schema =
            if let cached { cached } else { try source.type.parse(source.text.text, dependencies: source.dependencies) }
        // A schema that is registered is asked for again by the text that is stored.
        var canonical = source
        canonical.text = Name(schema.canonicalText)
        cache.withLock { cache in
            cache.keep(schema, for: source)
            cache.keep(schema, for: canonical)
        }
        return schema
    }
}

extension ParsedSchema {
    /// The text by which a schema is found among the versions of a subject.
    func comparedText(normalized: Bool) -> Name {
        Name((self as? AvroSchema)?.resolvedText(normalized: true) ?? (normalized ? normalizedText : canonicalText))
    }

    /// Is the same, within this process, for schemas that have the same `comparedText` of either form.
    var likeness: Int { comparedText(normalized: true).hashValue }
}
