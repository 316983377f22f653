import MartletRegularExpressions
import MartletSASL

/// `RULE:[COUNT:FORMAT](FILTER)s/PATTERN/REPLACEMENT/g/L`, where everything after the brackets is optional.
///
/// The rule applies to principals with COUNT components. FORMAT makes a text of the realm (`$0`) and the components (`$1`,
/// `$2`). If FILTER matches all of that text, PATTERN is replaced in it: once, or with `g` everywhere. `L` or `U` then
/// changes the result to lower or upper case.
struct RewriteRule: Sendable {
    private enum LetterCase {
        case unchanged, lower, upper
    }

    private static let malformed = SaslError(
        "is neither DEFAULT nor RULE:[COUNT:FORMAT](FILTER)s/PATTERN/REPLACEMENT/g/L")

    private let componentCount: Int
    private let format: ArraySlice<UInt8>
    private var filter: RegularExpression?
    private var substitution: Substitution?
    private var letterCase = LetterCase.unchanged

    /// As in Kafka, nothing can be escaped: FILTER ends at the first `)`, and PATTERN and REPLACEMENT at the first `/`.
    init(_ text: String) throws(SaslError) {
        var rest = ArraySlice(text.utf8)
        guard rest.consume("RULE:[") else { throw Self.malformed }
        guard let count = Int(rest.takeDigits().text), rest.consume(":") else { throw Self.malformed }
        componentCount = count
        format = try Self.take(until: "]", from: &rest)
        if rest.consume("(") { filter = try Self.compile(Self.take(until: ")", from: &rest)) }
        if rest.consume("s/") {
            let pattern = try Self.compile(Self.take(until: "/", from: &rest))
            let replacement = try Self.take(until: "/", from: &rest)
            let isGlobal = rest.consume("g")
            substitution = try Substitution(pattern: pattern, replacement: replacement, isGlobal: isGlobal)
        }
        _ = rest.consume("/")
        switch rest.text {
        case "": break
        case "L": letterCase = .lower
        case "U": letterCase = .upper
        default: throw Self.malformed
        }
    }

    /// - Parameter parts: the realm, and then the components.
    /// - Returns: nil if the rule does not apply.
    /// - Throws: if the rule refers to a part or a group that does not exist.
    func apply(to parts: [String]) throws(SaslError) -> String? {
        guard parts.count - 1 == componentCount else { return nil }
        var name = try formatted(parts)
        if let filter, !filter.matches(name) { return nil }
        if let substitution { name = try substitution.apply(to: name) }
        switch letterCase {
        case .unchanged: return name
        case .lower: return name.lowercased()
        case .upper: return name.uppercased()
        }
    }

    private func formatted(_ parts: [String]) throws(SaslError) -> String {
        var result: ArraySlice<UInt8> = []
        var rest = format
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "$") else {
                result.append(byte)
                continue
            }
            let digits = rest.takeDigits()
            guard let index = Int(digits.text), parts.indices.contains(index) else {
                throw SaslError("the format \(format.text) of a rule names a component that does not exist")
            }
            result += parts[index].utf8
        }
        return result.text
    }

    /// Consumes the bytes before the mark, and the mark.
    private static func take(until mark: Unicode.Scalar, from rest: inout ArraySlice<UInt8>) throws(SaslError)
        -> ArraySlice<UInt8>
    {
        guard let end = rest.firstIndex(of: UInt8(ascii: mark)) else { throw malformed }
        let taken = rest[..<end]
        rest = rest[end...].dropFirst()
        return taken
    }

    private static func compile(_ pattern: ArraySlice<UInt8>) throws(SaslError) -> RegularExpression {
        do {
            return try RegularExpression(pattern.text, memoryLimit: 1 << 20, captures: true)
        } catch {
            throw SaslError("has a pattern that is not in RE2's syntax: \(error)")
        }
    }
}
