public import FoundationEssentials

/// Turns keys or values into bytes and back. See <doc:Serialization>.
public struct Serde<Value: Sendable>: Sendable {
    private let serialize: @Sendable (Value, SerdeContext) async throws -> [UInt8]?
    private let deserialize: @Sendable ([UInt8]?, SerdeContext) async throws -> Value

    /// Returns the bytes of a key or a value, or nil for null. ``Topic`` calls this for both parts of a record.
    ///
    /// - Throws: what the format throws.
    public func encode(_ value: Value, context: SerdeContext) async throws -> [UInt8]? {
        try await serialize(value, context)
    }

    /// Reads a key or a value. Nil stands for null.
    ///
    /// - Throws: what the format throws.
    public func decode(_ bytes: [UInt8]?, context: SerdeContext) async throws -> Value {
        try await deserialize(bytes, context)
    }
}

/// The record that a ``Serde`` works on.
public struct SerdeContext: Sendable {
    public let topic: String
    /// Whether it is about the key, and not the value.
    public let isKey: Bool
    public let headers: [Header]

    var part: String { isKey ? "key" : "value" }

    public init(topic: String, isKey: Bool, headers: [Header] = []) {
        self.topic = topic
        self.isKey = isKey
        self.headers = headers
    }
}

extension Serde {
    /// A format of your own. ``Topic`` turns what the closures throw into a ``KafkaError`` with the code `serialization`.
    public init(
        encode: @escaping @Sendable (Value, SerdeContext) async throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8], SerdeContext) async throws -> Value
    ) {
        serialize = { try await encode($0, $1) }
        deserialize = { bytes, context in
            guard let bytes else { throw KafkaError(.serialization, "it is null, which only Serde.optional allows") }
            return try await decode(bytes, context)
        }
    }

    /// Also allows null: for records without a key, and for tombstones.
    public static func optional<Wrapped>(_ wrapped: Serde<Wrapped>) -> Self where Value == Wrapped? {
        Self(
            serialize: { value, context in if let value { try await wrapped.serialize(value, context) } else { nil } },
            deserialize: { bytes, context in bytes == nil ? nil : try await wrapped.deserialize(bytes, context) })
    }
}

extension Serde<[UInt8]> {
    /// The bytes as they are.
    public static var bytes: Self { Self(encode: { bytes, _ in bytes }, decode: { bytes, _ in bytes }) }
}

extension Serde<String> {
    /// UTF-8. Other bytes are an error.
    public static var string: Self {
        Self(encode: { text, _ in Array(text.utf8) }) { bytes, _ in
            guard let text = String(validating: bytes, as: UTF8.self) else {
                throw KafkaError(.serialization, "it is not UTF-8")
            }
            return text
        }
    }
}

extension Serde<Int64> {
    /// Eight bytes, the most significant first, as Java's `LongSerializer` writes them.
    public static var int64: Self {
        Self(encode: { number, _ in withUnsafeBytes(of: number.bigEndian, Array.init) }) { bytes, _ in
            guard bytes.count == 8 else { throw KafkaError(.serialization, "it has \(bytes.count) bytes, not 8") }
            return Int64(bigEndian: bytes.withUnsafeBytes { $0.loadUnaligned(as: Int64.self) })
        }
    }
}

extension Serde where Value: Codable {
    /// JSON without a schema. By default dates are in RFC 3339, and members are sorted, so that equal keys have equal bytes.
    public static func json(_: Value.Type, encoder: JSONEncoder? = nil, decoder: JSONDecoder? = nil) -> Self {
        let (encoder, decoder) = (encoder ?? .standard(), decoder ?? .standard())
        return Self(
            encode: { value, _ in Array(try encoder.encode(value)) },
            decode: { bytes, _ in try decoder.decode(Value.self, from: Data(bytes)) })
    }
}
