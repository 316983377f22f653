public import MartletSchemaCore
public import MartletTextFormats

/// A JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12. Without a known `$schema` it is of draft 7.
public struct JSONSchema: ParsedSchema {
    /// The text without white space, with members in their original order.
    public let canonicalText: String
    /// The canonical text with the members of every object sorted by name.
    public let normalizedText: String
    public let estimatedMemoryBytes: Int
    private let title: String?
    private let graph: SchemaGraph

    /// Parses a schema. A `$ref` may lead into the text itself or into one of `dependencies`; nothing is ever fetched.
    ///
    /// - Throws: if the text is not JSON, a keyword is malformed, a `$ref` leads nowhere or in a circle that never
    ///   descends into the value, or the schema exceeds a limit of this module's README.
    public init(_ text: String, dependencies: [SchemaDependency]) throws(SchemaError) {
        let document = try JSON(schemaText: text, subject: "the schema")
        canonicalText = document.description
        normalizedText = document.sortedByName.description
        title = document["title"]?.stringValue
        let compiler = try Compiler(document, dependencies: dependencies)
        graph = try compiler.compile()
        let graphBytes = 256 * (graph.nodes.count + graph.sampleHints.count)
        estimatedMemoryBytes = 4 * text.utf8.count + graphBytes + compiler.patterns.usedMemory
    }

    public func incompatibilities(withWriter writer: JSONSchema) -> [Incompatibility] {
        Comparison(reader: graph, writer: writer.graph).incompatibilities()
    }

    public func recordName(messageIndexes: [Int]) -> String? { title }

    /// - Throws: if the payload is not a value of this schema.
    public func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) {
        var validator = Validator(graph: graph, instance: try Instance(payload))
        try validator.run()
    }

    /// - Throws: if the payload is not a value of this schema.
    public func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int], within steps: Int)
        throws(PayloadError) -> Bool
    {
        guard payload.count <= steps / Validator.Steps.parsedByte else { return false }
        var validator = Validator(graph: graph, instance: try Instance(payload))
        return try validator.run(within: steps)
    }

    /// The payload's JSON. It is not validated, so that people can look at a record that breaks its schema.
    ///
    /// - Throws: if the payload is not JSON.
    public func decode(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) -> JSON {
        do { return try JSON(Array(payload)) } catch { throw PayloadError("the payload is not JSON: \(error)") }
    }

    /// - Throws: if the value does not fit this schema.
    public func encode(_ value: JSON, messageIndexes: [Int]) throws(PayloadError) -> [UInt8] {
        let payload = value.serialized
        var validator = Validator(graph: graph, instance: try Instance(payload))
        try validator.run()
        return payload
    }

    /// Only white space and escapes can change. Like `decode`, this does not validate the value.
    public func roundTrip(of payload: UnsafeRawBufferPointer, decodedAs value: JSON, messageIndexes: [Int]) -> RoundTrip
    {
        value.serialized.elementsEqual(payload) ? .sameBytes : .sameValue
    }

    public func proposeSample(_ extent: SampleExtent, messageIndexes: [Int]) -> JSON? {
        var sampler = Sampler(graph, extent: extent)
        return sampler.sample()
    }
}
