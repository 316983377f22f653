import MartletSchemaCore
import MartletTextFormats

/// Java's Avro reads and writes JSON with Jackson, whose habits show in the canonical text.
extension JSON {
    /// Parses the text of a schema, which may have comments.
    init(schemaText text: String) throws(SchemaError) {
        do { try self.init(Self.blankingComments(Array(text.utf8))) } catch {
            throw SchemaError("the schema is not JSON: \(error.description(in: text))")
        }
    }

    /// A number as Java prints it: `100.0`, `0.001`, `1.0E7`. Values that JSON has no number for become strings.
    init(javaDouble value: Double) {
        guard value.isFinite, let number = DecimalNumber(value.description) else {
            self.init(nonFinite: value)
            return
        }
        let sign = value.sign == .minus ? "-" : ""
        if value == 0 || (0.001..<1e7).contains(value.magnitude) {
            self = .number(value.description)
        } else if value.magnitude == .leastNonzeroMagnitude {
            self = .number(sign + "4.9E-324")
        } else {
            let digits = number.digitText
            let fraction = digits.count > 1 ? digits.dropFirst() : "0"
            self = .number("\(sign)\(digits.prefix(1)).\(fraction)E\(number.exponent + digits.count - 1)")
        }
    }

    init(javaFloat value: Float) {
        let isSmallest = value.magnitude == .leastNonzeroMagnitude
        let shortest = isSmallest ? Double(signOf: Double(value), magnitudeOf: 1.4e-45) : Double(value.description)
        self.init(javaDouble: shortest ?? .nan)
    }

    init(nonFinite value: Double) { self = .string(value.isNaN ? "NaN" : value < 0 ? "-Infinity" : "Infinity") }

    /// The value of a string that `init(nonFinite:)` makes.
    var nonFiniteValue: Double? {
        switch stringValue {
        case "NaN": .nan
        case "Infinity": .infinity
        case "-Infinity": -.infinity
        default: nil
        }
    }

    var numberText: String? { if case .number(let text) = self { text } else { nil } }

    var int32Value: Int? { integerValue.flatMap { Int32(exactly: $0) == nil ? nil : $0 } }

    /// The value as Jackson writes it after it has read it.
    var reprinted: JSON {
        switch self {
        case .number("-0"): .number("0")
        case .number(let text) where text.utf8.contains(where: ".eE".utf8.contains):
            Double(text).map(JSON.init(javaDouble:)) ?? self
        case .array(let elements): .array(elements.map(\.reprinted))
        case .object(let members): .object(members.reprinted)
        default: self
        }
    }

    /// The value with the members of every object in the order of their names.
    var sortedByName: JSON {
        switch self {
        case .array(let elements): .array(elements.map(\.sortedByName))
        case .object(let members): .object(members.sortedByName)
        default: self
        }
    }

    /// The number of levels, which is 1 for a value that contains no other.
    var depth: Int {
        switch self {
        case .array(let elements): 1 + elements.reduce(0) { max($0, $1.depth) }
        case .object(let members): 1 + members.reduce(0) { max($0, $1.value.depth) }
        default: 1
        }
    }

    /// The beginning of the value's text, for a message.
    var excerpt: String {
        let text = description.unicodeScalars
        return String(text.prefix(60)) + (text.dropFirst(60).isEmpty ? "" : "…")
    }

    /// Spaces take the place of comments, so that errors have the right column.
    private static func blankingComments(_ text: [UInt8]) -> [UInt8] {
        let slash = UInt8(ascii: "/")
        let star = UInt8(ascii: "*")
        var blanked = text
        var position = 0
        var isInString = false
        while position + 1 < text.count {
            var end = position + 1
            switch (text[position], text[position + 1], isInString) {
            case (UInt8(ascii: "\""), _, _): isInString.toggle()
            case (UInt8(ascii: "\\"), _, true): end += 1
            case (slash, slash, false):
                end = text[position...].firstIndex(where: "\r\n".utf8.contains) ?? text.count
                for index in position..<end { blanked[index] = UInt8(ascii: " ") }
            case (slash, star, false):
                let rest = text.indices.dropFirst(position + 3)
                guard let last = rest.first(where: { text[$0 - 1] == star && text[$0] == slash }) else {
                    return blanked
                }
                end = last + 1
                for index in position..<end { blanked[index] = UInt8(ascii: " ") }
            default: break
            }
            position = end
        }
        return blanked
    }
}

extension [JSON.Member] {
    /// A name that occurs twice keeps its first position and its last value.
    var reprinted: [JSON.Member] {
        var members: [JSON.Member] = []
        var positions: [ExactString: Int] = [:]
        for original in self {
            let member = JSON.Member(original.name, original.value.reprinted)
            if let position = positions[ExactString(member.name)] {
                members[position] = member
            } else {
                positions[ExactString(member.name)] = members.count
                members.append(member)
            }
        }
        return members
    }

    var sortedByName: [JSON.Member] {
        map { JSON.Member($0.name, $0.value.sortedByName) }.sorted { ExactString($0.name) < ExactString($1.name) }
    }

    /// The value for each name; the last one if there are several.
    var byName: [ExactString: JSON] { Dictionary(lazy.map { (ExactString($0.name), $0.value) }) { $1 } }
}
