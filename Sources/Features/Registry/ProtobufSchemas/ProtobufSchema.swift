public import MartletSchemaCore
public import MartletTextFormats

/// A .proto file in the syntax proto2 or proto3, linked with the files that it imports.
public struct ProtobufSchema: ParsedSchema {
    public let canonicalText: String
    public let normalizedText: String
    /// The `FileDescriptorProto` of `canonicalText`, with the file name `default`. Its base64 is what
    /// `?format=serialized` requests.
    public let serializedDescriptor: [UInt8]

    private let model: Model
    private let converter: JSONConverter

    /// Parses a schema in a child process, and blocks meanwhile: usually for milliseconds, at most for 30 seconds.
    ///
    /// Each text is .proto source, or a `FileDescriptorProto` in base64. The usual files under `google/protobuf/`,
    /// `google/type/` and `confluent/` need no dependency. Of dependencies with one name, the last counts.
    ///
    /// - Throws: a temporary error if the process does not start, is stopped from outside, or does not get to run.
    public init(_ text: String, dependencies: [SchemaDependency]) throws(SchemaError) {
        self = try Compiler().compile(text, dependencies: dependencies, read: Self.init(response:))
    }

    private init(response: UnsafeRawBufferPointer) throws(WireError) {
        var reader = WireReader(response)
        canonicalText = String(decoding: try reader.lengthDelimited(), as: UTF8.self)
        normalizedText = String(decoding: try reader.lengthDelimited(), as: UTF8.self)
        let fileSet = try reader.lengthDelimited()
        let files = try Descriptor<ModelBuilder.FileSetKey>(fileSet).all(.file)
        guard let own = files.last else { throw WireError("the parser returned no file") }
        serializedDescriptor = Array(own)
        model = try ModelBuilder.model(of: files)
        converter = JSONConverter(fileSet: fileSet)
    }

    /// The message indexes of one of this file's messages; nil if none or several have the name.
    ///
    /// - Parameter name: a full name (`shop.Order.Line`), or its last parts (`Order.Line`, `Line`). A full name wins
    ///   over a name that lacks only the package, and that over a shorter one.
    public func messageIndexes(ofMessage name: String) -> [Int]? {
        let declared = model.declared
        let exact =
            declared.first { $0.message.fullName == name || "." + $0.message.fullName == name }
            ?? declared.first { $0.message.localName == name }
        if let exact { return exact.indexes }
        let matches = declared.filter { $0.message.fullName.hasSuffix("." + name) }
        return matches.count == 1 ? matches[0].indexes : nil
    }

    public func recordName(messageIndexes: [Int]) -> String? {
        model.position(ofMessageAt: messageIndexes).map { model.messages[$0].fullName }
    }

    public func incompatibilities(withWriter writer: ProtobufSchema) -> [Incompatibility] {
        Comparison(reader: model, writer: writer.model).incompatibilities()
    }

    /// The messages that have another position among their siblings, and so other message indexes.
    public func warnings(since earlier: ProtobufSchema) -> [String] {
        let former = Dictionary(earlier.model.declared.map { ($0.message.localName, $0.indexes) }) { first, _ in first }
        var found: [String] = []
        for (message, indexes) in model.declared where found.count < Comparison.maximumCount {
            guard let old = former[message.localName], old.last != indexes.last else { continue }
            let successor = recordName(messageIndexes: old) ?? "a message that does not exist"
            found.append(
                "the message \(message.localName) moves from the position \(old) to \(indexes); a producer with the old file "
                    + "and use.latest.version marks its records as \(successor), so add new messages after the others")
        }
        return found
    }

    /// The fields of this file, at most 100, whose numbers an earlier version of their message reserves.
    ///
    /// `incompatibilities(withWriter:)` cannot tell this, because it does not know which schema came first: the same
    /// pair in the other order is the recommended way to remove a field.
    public func reusesOfNumbers(reservedBy earlier: ProtobufSchema) -> [Incompatibility] {
        let former = Dictionary(earlier.model.declared.map { ($0.message.localName, $0.message) }) { first, _ in first }
        var found: [Incompatibility] = []
        for (message, _) in model.declared {
            guard let reserving = former[message.localName] else { continue }
            for field in message.fields where reserving.reserves(field.number) && found.count < Comparison.maximumCount
            {
                found.append(.reservedNumberReused(field, in: message))
            }
        }
        return found
    }

    /// - Throws: if the payload is not a value of this schema.
    public func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) {
        try model.validate(payload, as: position(at: messageIndexes))
    }

    /// The payload in the JSON mapping of proto3, with the field names of the schema. This runs libprotobuf in the
    /// caller's process, unless `ProtobufIsolation` is enabled.
    ///
    /// - Throws: if the indexes name no message, or the payload cannot be converted.
    public func decode(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) -> JSON {
        try decode(payload, messageIndexes: messageIndexes, withDefaults: false)
    }

    /// - Parameter withDefaults: whether fields with their default value are included, which a payload of proto3 leaves out.
    package func decode(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int], withDefaults: Bool)
        throws(PayloadError) -> JSON
    {
        let position = try convertiblePosition(at: messageIndexes)
        try model.validate(payload, as: position)
        let text = try converter.json(of: Array(payload), as: model.messages[position], withDefaults: withDefaults)
        do { return try JSON(text) } catch { throw PayloadError("the message cannot be shown as JSON: \(error)") }
    }

    /// The payload for a value in the JSON mapping of proto3. It runs where `decode` does.
    ///
    /// - Throws: if the indexes name no message, or the value does not fit it.
    public func encode(_ value: JSON, messageIndexes: [Int]) throws(PayloadError) -> [UInt8] {
        try converter.payload(of: value.serialized, as: model.messages[convertiblePosition(at: messageIndexes)])
    }

    /// JSON lacks unknown fields and extensions, and changes some well-known types, such as a `Value` that is NaN.
    public func roundTrip(of payload: UnsafeRawBufferPointer, decodedAs value: JSON, messageIndexes: [Int]) -> RoundTrip
    {
        do {
            let copy = try encode(value, messageIndexes: messageIndexes)
            if copy.elementsEqual(payload) { return .sameBytes }
            let message = try model.messages[position(at: messageIndexes)]
            let original = try converter.comparableForm(of: Array(payload), as: message)
            return try converter.comparableForm(of: copy, as: message) == original ? .sameValue : .lossy
        } catch {
            return .lossy
        }
    }

    public func proposeSample(_ extent: SampleExtent, messageIndexes: [Int]) -> JSON? {
        guard let position = model.position(ofMessageAt: messageIndexes) else { return nil }
        var sampler = Sampler(model, extent: extent)
        return sampler.sample(ofMessageAt: position)
    }

    /// libprotobuf 3.21 leaves groups out of JSON, and encodes them without their end.
    private func convertiblePosition(at indexes: [Int]) throws(PayloadError) -> Int {
        let position = try position(at: indexes)
        if let group = model.firstGroup(within: position) {
            throw PayloadError("\(group.localName) is a group, and messages with groups have no JSON form here")
        }
        return position
    }

    private func position(at indexes: [Int]) throws(PayloadError) -> Int {
        guard let position = model.position(ofMessageAt: indexes) else {
            throw PayloadError("the schema has no message with the indexes \(Array(indexes.prefix(40)))")
        }
        return position
    }
}
