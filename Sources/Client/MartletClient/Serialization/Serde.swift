public import FoundationEssentials

/// Turns keys or values into bytes and back. See <doc:Serialization>.
public struct Serde<Value: Sendable>: Sendable {
    /// Most formats never wait. Calling them as async functions would take longer than their work does.
    @usableFromInline
    enum Format: Sendable {
        case synchronous(
            encode: @Sendable (Value, SerdeContext) throws -> [UInt8]?,
            decode: @Sendable ([UInt8]?, SerdeContext) throws -> Value)
        case asynchronous(
            encode: @Sendable (Value, SerdeContext) async throws -> [UInt8]?,
            decode: @Sendable ([UInt8]?, SerdeContext) async throws -> Value)
    }

    @usableFromInline
    let format: Format
    /// For a format that writes its schema's id before the payload: the names of the headers that would override it.
    package var schemaHeaders: (key: String, value: String)?

    /// Returns the bytes of a key or a value, or nil for null. ``Topic`` calls this for both parts of a record.
    ///
    /// - Throws: what the format throws.
    @inlinable @inline(__always)
    public func encode(_ value: Value, context: SerdeContext) async throws -> [UInt8]? {
        switch format {
        case .synchronous(let encode, _): try encode(value, context)
        case .asynchronous(let encode, _): try await encode(value, context)
        }
    }

    /// Reads a key or a value. Nil stands for null.
    ///
    /// - Throws: what the format throws.
    @inlinable @inline(__always)
    public func decode(_ bytes: [UInt8]?, context: SerdeContext) async throws -> Value {
        switch format {
        case .synchronous(_, let decode): try decode(bytes, context)
        case .asynchronous(_, let decode): try await decode(bytes, context)
        }
    }
}

/// The record that a ``Serde`` works on.
public struct SerdeContext: Sendable {
    public let topic: String
    /// Whether it is about the key, and not the value.
    public let isKey: Bool
    public let headers: [Header]

    public init(topic: String, isKey: Bool, headers: [Header] = []) {
        self.topic = topic
        self.isKey = isKey
        self.headers = headers
    }
}

extension Serde {
    /// A format of your own. ``Topic`` turns what the closures throw into a ``KafkaError`` with the code `serialization`.
    public init(
        encode: @escaping @Sendable (Value, SerdeContext) throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8], SerdeContext) throws -> Value
    ) {
        format = .synchronous(encode: { try encode($0, $1) }, decode: { try decode(Self.notNull($0), $1) })
    }

    /// A format of your own that has to wait, for example for a schema registry.
    public init(
        encode: @escaping @Sendable (Value, SerdeContext) async throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8], SerdeContext) async throws -> Value
    ) {
        format = .asynchronous(
            encode: { try await encode($0, $1) }, decode: { try await decode(Self.notNull($0), $1) })
    }

    /// Also allows null: for records without a key, and for tombstones.
    public static func optional<Wrapped>(_ wrapped: Serde<Wrapped>) -> Self where Value == Wrapped? {
        switch wrapped.format {
        case .synchronous(let encode, let decode):
            Self(
                format: .synchronous(
                    encode: { value, context in if let value { try encode(value, context) } else { nil } },
                    decode: { bytes, context in bytes == nil ? nil : try decode(bytes, context) }),
                schemaHeaders: wrapped.schemaHeaders)
        case .asynchronous(let encode, let decode):
            Self(
                format: .asynchronous(
                    encode: { value, context in if let value { try await encode(value, context) } else { nil } },
                    decode: { bytes, context in bytes == nil ? nil : try await decode(bytes, context) }),
                schemaHeaders: wrapped.schemaHeaders)
        }
    }

    private static func notNull(_ bytes: [UInt8]?) throws(KafkaError) -> [UInt8] {
        guard let bytes else { throw KafkaError(.serialization, "it is null, which only Serde.optional allows") }
        return bytes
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
            do {
                return String(copying: try UTF8Span(validating: bytes.span))
            } catch {
                throw KafkaError(.serialization, "it is not UTF-8")
            }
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
    /// JSON without a schema. By default dates are in RFC 3339.
    ///
    /// In a key, members, sets and dictionaries are sorted, so that it has the same bytes in every process. A map whose keys
    /// are not all different in Swift does not decode.
    public static func json(_: Value.Type, encoder: JSONEncoder? = nil, decoder: JSONDecoder? = nil) -> Self {
        let encoder = encoder ?? .standard()
        let decoder = decoder ?? .standard()
        return Self(
            encode: { value, context in try encoder.bytes(of: value, context: context) },
            decode: { bytes, _ in try decoder.value(Value.self, from: bytes) })
    }
}
