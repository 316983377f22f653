/// A type whose values can be given on the command line.
public protocol ExpressibleByArgument {
    /// Throws an `InvalidArgument` that says which values are allowed.
    init(argument: String) throws(InvalidArgument)
    /// The text from which this value can be parsed. Help shows it as the default.
    var argumentText: String { get }
    /// The kind of value, from which a shell's completion offers choices.
    static var valueKind: ValueKind { get }
}

extension ExpressibleByArgument {
    public static var valueKind: ValueKind { .text }
}

/// Why a word is not a valid value. `reason` is the end of the sentence "invalid value 'x' for --option: …".
public struct InvalidArgument: Error, Equatable, Sendable {
    public let reason: String
    public init(_ reason: String) { self.reason = reason }
}

/// What kind of text a value is, for completion scripts and manual pages.
public enum ValueKind: Equatable, Sendable {
    case text
    case number
    case file
    case directory
    case choice([String])
    /// One of the lines that `PROGRAM __complete NAME WORD...` prints, where the words are those typed so far.
    case dynamic(String)
}

extension String: ExpressibleByArgument {
    /// - Throws: Never; every text is valid.
    public init(argument: String) throws(InvalidArgument) { self = argument }
    public var argumentText: String { self }
}

extension FixedWidthInteger where Self: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the text is not a whole number in the range of the type.
    public init(argument: String) throws(InvalidArgument) {
        guard let value = Self(argument) else {
            let digits = argument.hasPrefix("-") ? argument.dropFirst() : argument[...]
            guard !digits.isEmpty, digits.utf8.allSatisfy({ $0 >= 48 && $0 <= 57 }) else {
                throw InvalidArgument("not a whole number")
            }
            throw InvalidArgument("must be from \(Self.min) to \(Self.max)")
        }
        self = value
    }
    public var argumentText: String { String(self) }
    public static var valueKind: ValueKind { .number }
}

extension Int: ExpressibleByArgument {}
extension Int16: ExpressibleByArgument {}
extension Int32: ExpressibleByArgument {}
extension Int64: ExpressibleByArgument {}
extension UInt16: ExpressibleByArgument {}

/// Enumerations with text values: `enum Codec: String, CaseIterable, ExpressibleByArgument`.
extension ExpressibleByArgument where Self: RawRepresentable & CaseIterable, RawValue == String {
    /// - Throws: `InvalidArgument` if the text is not the raw value of a case.
    public init(argument: String) throws(InvalidArgument) {
        guard let value = Self(rawValue: argument) else {
            throw InvalidArgument("must be one of \(Self.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        self = value
    }
    public var argumentText: String { rawValue }
    public static var valueKind: ValueKind { .choice(allCases.map(\.rawValue)) }
}
