/// Why a value does not fit. Alternatives fail all the time in valid payloads, so the words are made only at the end.
/// They never quote the value, which may be confidential.
enum Mismatch: CustomStringConvertible {
    case type(expected: Types, found: Types)
    case enumeration([String])
    case bound(Bound, Number)
    case multiple(Number)
    case count(Int, limit: Int, unit: String)
    case pattern([UInt8])
    case missingProperty(ArraySlice<UInt8>)
    case repeatedItem
    case noAlternative(Combinator)
    case severalAlternatives
    case negated

    var description: String {
        switch self {
        case .type([], _), .enumeration([]): "the schema allows no value here"
        case .type(let expected, let found): "expected \(expected.names), found \(found.names)"
        case .enumeration(let values): "expected \(values.count > 1 ? "one of " : "")\(listed(values))"
        case .bound(let bound, let limit): "expected \(Mismatch.words(for: bound)) \(excerpt(limit.description.utf8))"
        case .multiple(let divisor): "expected a multiple of \(divisor)"
        case .count(let count, let limit, let unit):
            "the number of \(unit) is \(count), expected at \(count < limit ? "least" : "most") \(limit)"
        case .pattern(let source): "expected a string that matches \(quoted(source))"
        case .missingProperty(let name): "the required property \(quoted(name)) is missing"
        case .repeatedItem: "the item equals an earlier one, but items must be unique"
        case .noAlternative(let combinator): "the value fits none of the alternatives of \"\(combinator)\""
        case .severalAlternatives: "the value fits more than one of the alternatives of \"oneOf\""
        case .negated: "the value fits the schema that \"not\" forbids"
        }
    }

    private static func words(for bound: Bound) -> String {
        switch bound {
        case .maximum: "at most"
        case .minimum: "at least"
        case .exclusiveMaximum: "less than"
        case .exclusiveMinimum: "more than"
        }
    }
}

struct Failure {
    let value: ValueIndex
    let mismatch: Mismatch
    var isInAlternative = false

    /// How far validation came. The alternative that came furthest is probably the one that the producer meant.
    func progress(in instance: Instance) -> Int {
        switch mismatch {
        case .type, .noAlternative: 2 * value
        case .missingProperty: 2 * instance.end(of: value) - 1
        default: 2 * value + 1
        }
    }
}
