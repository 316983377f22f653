/// Texts that a value has to contain if it matches an expression.
///
/// For `value.state == "lost" && value.total > 5`, the value has to contain `lost`. Searching for these bytes is several times
/// faster than finding the field, and in a search for rare records it rules out nearly all others.
struct Prefilter {
    /// Texts of which at least one has to occur.
    private typealias Alternatives = [Needle]

    /// Each text is another pass over the value.
    private static let maximumAlternatives = 8

    /// Empty if the expression requires no text.
    private let alternatives: Alternatives

    init(_ expression: Expression) {
        alternatives = Self.alternatives(requiredBy: expression, elementsAreOfValue: []) ?? []
    }

    /// Returns false if a record with this value cannot match.
    func mayMatch(value: UnsafeRawBufferPointer) -> Bool {
        guard !alternatives.isEmpty else { return true }
        for needle in alternatives where needle.occurs(in: value) { return true }
        // JSON may have escaped any character of the text.
        return value.hasBackslash
    }

    /// Returns texts of which the value has one whenever the condition is true; nil if there are none.
    ///
    /// - Parameter elementsAreOfValue: for each enclosing `exists`, whether its collection is a part of the value.
    private static func alternatives(requiredBy condition: Expression, elementsAreOfValue: [Bool]) -> Alternatives? {
        func required(by condition: Expression) -> Alternatives? {
            alternatives(requiredBy: condition, elementsAreOfValue: elementsAreOfValue)
        }
        func needles(for literals: [Expression], in subject: Expression) -> Alternatives? {
            let texts = literals.compactMap(\.requiredBytes)
            guard texts.count == literals.count else { return nil }
            return Self.needles(for: texts, in: subject, ignoresCase: false, elementsAreOfValue: elementsAreOfValue)
        }
        switch condition {
        case .and(let conditions):
            // The longer a text is, the fewer values have it.
            return conditions.compactMap(required).max { shortestLength(in: $0) < shortestLength(in: $1) }
        case .or(let conditions):
            let branches = conditions.compactMap(required)
            let all = branches.flatMap(\.self)
            return branches.count == conditions.count && all.count <= maximumAlternatives ? all : nil
        case .compare(let left, .equal, let right):
            return needles(for: [right], in: left) ?? needles(for: [left], in: right)
        case .test(let subject, _, let argument): return needles(for: [argument], in: subject)
        case .isAmong(let subject, let choices): return needles(for: choices, in: subject)
        case .isIn(let item, let collection): return needles(for: [item], in: collection)
        case .matches(let subject, _, let pattern):
            guard let literals = PatternLiterals(of: pattern) else { return nil }
            return Self.needles(
                for: literals.alternatives, in: subject, ignoresCase: literals.ignoresCase,
                elementsAreOfValue: elementsAreOfValue)
        case .quantify(.exists, let collection, let condition):
            let isOfValue = collection.isPartOfValue(elementsAreOfValue: elementsAreOfValue)
            return alternatives(requiredBy: condition, elementsAreOfValue: elementsAreOfValue + [isOfValue])
        default: return nil
        }
    }

    /// Returns nil unless a text that occurs in `subject` also occurs in the value.
    private static func needles(
        for texts: [[UInt8]], in subject: Expression, ignoresCase: Bool, elementsAreOfValue: [Bool]
    ) -> Alternatives? {
        switch subject {
        case .convert(let inner, .lowerAscii), .convert(let inner, .upperAscii):
            return needles(for: texts, in: inner, ignoresCase: true, elementsAreOfValue: elementsAreOfValue)
        default:
            guard subject.isPartOfValue(elementsAreOfValue: elementsAreOfValue) else { return nil }
            guard (1...maximumAlternatives).contains(texts.count) else { return nil }
            return texts.map { ignoresCase ? Needle(ignoringASCIICaseOf: $0) : Needle(bytes: $0) }
        }
    }

    private static func shortestLength(in alternatives: Alternatives) -> Int {
        alternatives.map(\.bytes.count).min() ?? 0
    }
}

extension Expression {
    /// The bytes of a string literal. It is nil for one that spells a number, because `"5"` is equal to `0.5e1`.
    fileprivate var requiredBytes: [UInt8]? {
        guard case .literal(let literal) = self, let text = literal.asText, literal.asNumber == nil else { return nil }
        return Array(text)
    }

    fileprivate func isPartOfValue(elementsAreOfValue: [Bool]) -> Bool {
        switch self {
        case .variable(let variable): variable == .value || variable == .valueAsText
        case .element(let level): elementsAreOfValue[level]
        case .select(let container, _): container.isPartOfValue(elementsAreOfValue: elementsAreOfValue)
        default: false
        }
    }
}
