import MartletSchemaCore
import MartletTextFormats

// Confluent's canonical text is what Jackson writes after it has read a schema into a tree with exact decimals.
extension JSON {
    /// Parses a text into its canonical form. `subject` names it in the error.
    init(schemaText: String, subject: String) throws(SchemaError) {
        do { self = try JSON(Array(schemaText.utf8)).canonical } catch {
            throw SchemaError("\(subject) is not JSON: \(error.description(in: schemaText))")
        }
    }

    /// The value with the members of all objects in the order of Java's strings.
    var sortedByName: JSON {
        switch self {
        case .array(let elements): return .array(elements.map(\.sortedByName))
        case .object(let members):
            let sorted = members.sorted { $0.name.utf16.lexicographicallyPrecedes($1.name.utf16) }
            return .object(sorted.map { Member($0.name, $0.value.sortedByName) })
        default: return self
        }
    }

    /// A repeated name keeps its first place and its last value.
    private var canonical: JSON {
        switch self {
        case .number(let text): return .number(JSON.canonicalNumber(text))
        case .array(let elements): return .array(elements.map(\.canonical))
        case .object(let members):
            var values = Dictionary(members.map { (Array($0.name.utf8), $0.value) }) { $1 }
            return .object(
                members.compactMap { member in
                    values.removeValue(forKey: Array(member.name.utf8)).map { Member(member.name, $0.canonical) }
                })
        default: return self
        }
    }

    private static func canonicalNumber(_ text: String) -> String {
        let mantissa = text.prefix { $0 != "e" && $0 != "E" }
        let suffix = text[mantissa.endIndex...].dropFirst()
        guard let written = suffix.isEmpty ? 0 : Int32(suffix) else { return text }
        let exponent = Int(written) - mantissa.drop { $0 != "." }.dropFirst().count
        let digits = String(mantissa.filter { $0 != "-" && $0 != "." }.drop { $0 == "0" })
        guard !digits.isEmpty else { return Number.spelling(digits: "0", exponent: exponent) }
        return (text.hasPrefix("-") ? "-" : "") + Number.spelling(digits: digits, exponent: exponent)
    }
}
