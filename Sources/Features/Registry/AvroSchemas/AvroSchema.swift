public import MartletSchemaCore
public import MartletTextFormats

/// A schema of the Avro specification 1.12, as Confluent's registry understands it. README.md lists the limits.
public struct AvroSchema: ParsedSchema {
    let graph: TypeGraph
    private let validator: Validator

    /// Byte for byte the text that Confluent's registry stores.
    public let canonicalText: String

    /// Parses a schema by the rules for one that is stored, looked up or imported: namespaces and the defaults of
    /// fields are not checked. See `validateAsNew()`.
    ///
    /// - Parameter dependencies: the schemas whose named types `text` may use, each after those that it needs.
    /// - Throws: if `text` is not a valid schema.
    public init(_ text: String, dependencies: [SchemaDependency]) throws(SchemaError) {
        graph = try SchemaParser.parse(text, dependencies: dependencies)
        var writer = SchemaWriter(graph, normalizes: false)
        canonicalText = writer.text()
        if let problem = writer.problem { throw problem }
        validator = Validator(graph)
    }

    /// Checks what Confluent's registry also demands of a schema that is registered without an id or tested for
    /// compatibility (`schema.validate.new.schemas`): namespaces and aliases are identifiers, and defaults fit. As in
    /// Java's Avro, an identifier may have letters of any script.
    ///
    /// - Throws: if one of these rules is violated.
    public func validateAsNew() throws(SchemaError) {
        var rules = NewSchemaRules(graph)
        try rules.check()
    }

    /// The canonical text with sorted properties and aliases, and with each default in the notation of its type.
    /// Every access computes it.
    public var normalizedText: String {
        var writer = SchemaWriter(graph, normalizes: true)
        return writer.text()
    }

    /// The text with the types of its references defined in it, as the classes that Java's Avro generates have it; nil if
    /// there is no such text, because it would be too deep or ambiguous.
    public func resolvedText(normalized: Bool) -> String? {
        var writer = SchemaWriter(graph, normalizes: normalized, resolves: true)
        let text = writer.text()
        return writer.problem == nil ? text : nil
    }

    /// At most 100 reasons, with the rules and in the order of Java's `SchemaCompatibility`.
    public func incompatibilities(withWriter writer: AvroSchema) -> [Incompatibility] {
        var resolver = Resolver(reader: graph, writer: writer.graph)
        return resolver.incompatibilities()
    }

    /// The decimals whose scale has changed, and the dates and times whose logical type has.
    public func warnings(since earlier: AvroSchema) -> [String] {
        var resolver = Resolver(reader: graph, writer: earlier.graph)
        return resolver.changesOfUnits()
    }

    public func recordName(messageIndexes: [Int]) -> String? { graph[graph.root].naming?.name.description }

    /// - Throws: if the payload is not a value of this schema.
    public func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) {
        try validator.validate(payload)
    }

    /// - Throws: if the payload is not a value of this schema.
    public func decode(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) -> JSON {
        try decode(payload, within: .max, namingBranches: true)
    }

    /// - Parameters:
    ///   - steps: each makes at most one value, or 32 bytes of a name.
    ///   - namingBranches: false if no value of a union is to be wrapped. `encode` may then choose other branches.
    package func decode(_ payload: UnsafeRawBufferPointer, within steps: Int, namingBranches: Bool) throws(PayloadError)
        -> JSON
    {
        var decoder = PayloadDecoder(graph, payload: payload, steps: steps)
        decoder.namesBranches = namingBranches
        do { return try decoder.decode() } catch { throw error.located(in: graph) }
    }

    /// - Throws: if the value does not fit this schema.
    public func encode(_ value: JSON, messageIndexes: [Int]) throws(PayloadError) -> [UInt8] {
        var encoder = PayloadEncoder(graph)
        do { return try encoder.encode(value) } catch { throw error.located(in: graph) }
    }

    public func roundTrip(of payload: UnsafeRawBufferPointer, decodedAs value: JSON, messageIndexes: [Int]) -> RoundTrip
    {
        guard let copy = try? encode(value, messageIndexes: messageIndexes) else { return .lossy }
        if copy.elementsEqual(payload) { return .sameBytes }
        // Writers may split arrays into blocks, and pad decimals. One notation alone is ambiguous: the readable one shows
        // a union's wrapper like a map, and the other one does not show the branch.
        let isSame = [Notation.readable, .codable].allSatisfy { notation in
            guard let original = json(of: payload, in: notation) else { return false }
            return copy.withUnsafeBytes { json(of: $0, in: notation) } == original
        }
        return isSame ? .sameValue : .lossy
    }

    private func json(of payload: UnsafeRawBufferPointer, in notation: Notation) -> JSON? {
        var decoder = PayloadDecoder(graph, payload: payload, steps: .max, notation)
        return try? decoder.decode()
    }

    public func proposeSample(_ extent: SampleExtent, messageIndexes: [Int]) -> JSON? {
        var sampler = Sampler(graph, extent: extent)
        return sampler.sample()
    }
}
