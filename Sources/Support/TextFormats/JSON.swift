/// A JSON value. Numbers keep their text and members their order, so that nothing is lost.
public enum JSON: Equatable, Sendable {
    case null
    case bool(Bool)
    case number(String)
    case string(String)
    case array([JSON])
    case object([Member])

    public struct Member: Equatable, Sendable {
        public let name: String
        public let value: JSON

        public init(_ name: String, _ value: JSON) {
            self.name = name
            self.value = value
        }
    }

    /// An object with these members in this order, without those that are nil.
    public init(members: KeyValuePairs<String, JSON?>) {
        self = .object(members.compactMap { name, value in value.map { Member(name, $0) } })
    }

    @inlinable public static func integer(_ value: some BinaryInteger) -> JSON { .number(String(value)) }

    /// The member of an object with this name. If there are several, the last one counts.
    public subscript(name: String) -> JSON? { members?.last { $0.name == name }?.value }

    /// The members of an object; nil for any other value.
    public var members: [Member]? { if case .object(let members) = self { members } else { nil } }

    /// The elements of an array; nil for any other value.
    public var elements: [JSON]? { if case .array(let elements) = self { elements } else { nil } }

    /// The content of a string; nil for any other value.
    public var stringValue: String? { if case .string(let text) = self { text } else { nil } }

    /// `true` or `false`; nil for any other value.
    public var boolValue: Bool? { if case .bool(let flag) = self { flag } else { nil } }

    /// A number without fraction and exponent that fits 64 bits; nil for any other value.
    public var integerValue: Int? { if case .number(let text) = self { Int(text) } else { nil } }
}

/// Why a text is not valid JSON, and where.
public struct JSONError: Error, Equatable, CustomStringConvertible {
    public let message: String
    /// The position in bytes, from 1.
    public let column: Int

    public var description: String { "\(message) at column \(column)" }
}
