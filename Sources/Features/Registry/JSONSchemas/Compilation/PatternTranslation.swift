import MartletTextFormats

/// A regular expression of ECMA-262, rewritten in RE2's syntax. Mistakes are passed on for RE2 to find.
struct PatternTranslation {
    // Both lists begin and end with a class, so that a hyphen beside them never makes a range.
    private static let spaces = #"\s\v\xA0\x{1680}\x{2000}-\x{200A}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF}\s"#
    private static let nonSpaces =
        #"\d\x00-\x08\x0E-\x1F!-\x9F\xA1-\x{167F}\x{1681}-\x{1FFF}\x{200B}-\x{2027}\x{202A}-\x{202E}"#
        + #"\x{2030}-\x{205E}\x{2060}-\x{2FFF}\x{3001}-\x{FEFE}\x{FF00}-\x{10FFFF}\d"#
    private static let categories = [
        "Letter": "L", "Lowercase_Letter": "Ll", "Uppercase_Letter": "Lu", "Mark": "M", "Number": "N",
        "Decimal_Number": "Nd", "digit": "Nd", "Punctuation": "P", "Symbol": "S", "Separator": "Z", "Control": "Cc",
    ]
    /// A larger pattern is not run: it could take more steps for a byte than validation has.
    static let maximumPositions = 1024

    private(set) var text = ""
    /// Whether there is a look-around or a back-reference. `text` has a plain group in its place.
    private(set) var needsBacktracking = false
    /// The number of `\p{…}`.
    private(set) var propertyCount = 0
    /// The characters, classes and operators, with counted repetitions written out. It bounds the work for one byte.
    private(set) var positionCount = 0

    private var rest: ArraySlice<Unicode.Scalar>
    /// `positionCount` at the start of each open group.
    private var groupStarts: [Int] = []
    /// The positions of what a repetition would repeat.
    private var operandPositions = 0
    private var hasDotAllFlag = false

    init(_ source: String) {
        rest = ArraySlice(source.unicodeScalars)
        while let scalar = rest.popFirst() {
            switch scalar {
            case "(": openGroup()
            case ")":
                text += ")"
                operandPositions = positionCount - (groupStarts.popLast() ?? 0)
            case "{": countedRepetition()
            case "*", "+", "?", "|":
                text.unicodeScalars.append(scalar)
                positionCount += 1
            case "[": appendAtom(characterClass())
            case "\\": appendAtom(escape(isInClass: false))
            case "." where !hasDotAllFlag: appendAtom(#"[^\n\r\x{2028}\x{2029}]"#)
            default: appendAtom(String(scalar))
            }
        }
    }

    private mutating func appendAtom(_ atom: String) {
        text += atom
        operandPositions = 1
        positionCount += 1
    }

    private mutating func openGroup() {
        text += "("
        groupStarts.append(positionCount)
        if consume("?:") {
            text += "?:"
        } else if consume("?=") || consume("?!") || consume("?<=") || consume("?<!") {
            needsBacktracking = true
        } else if consume("?<") {
            _ = consume(through: ">")
        } else if rest.first == "?", rest.dropFirst().prefix(while: { ("a"..."z").contains($0) }).contains("s") {
            hasDotAllFlag = true
        }
    }

    private mutating func countedRepetition() {
        let limits = rest.prefix { $0 == "," || ("0"..."9").contains($0) }
        guard rest.dropFirst(limits.count).first == "}" else { return appendAtom("{") }
        let written = consume(through: "}")
        text += "{\(written)}"
        let count = written.split(separator: ",").compactMap { UInt16($0) }.max() ?? 1
        positionCount += min(operandPositions, Self.maximumPositions) * max(Int(count) - 1, 0)
    }

    private mutating func characterClass() -> String {
        if consume("]") { return #"[^\s\S]"# }
        if consume("^]") { return #"[\s\S]"# }
        var result = "["
        while let scalar = rest.popFirst() {
            switch scalar {
            case "]": return result + "]"
            case "[": result += #"\["#
            case "\\": result += escape(isInClass: true)
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }

    private mutating func escape(isInClass: Bool) -> String {
        guard let letter = rest.popFirst() else { return "\\" }
        switch letter {
        case "s": return isInClass ? Self.spaces : "[\(Self.spaces)]"
        case "S": return isInClass ? Self.nonSpaces : "[^\(Self.spaces)]"
        case "b" where isInClass: return literal(8)
        case "c": return rest.popFirst().map { literal($0.value % 32) } ?? #"\c"#
        case "u": return unicodeEscape()
        case "p", "P":
            propertyCount += 1
            guard consume("{") else { return "\\\(letter)" }
            let name = String(consume(through: "}").split(separator: "=").last ?? "")
            return "\\\(letter){\(Self.categories[name] ?? name)}"
        case "1"..."9" where !isInClass, "k" where !isInClass:
            needsBacktracking = true
            return "()"
        default: return letter.isASCII ? "\\\(letter)" : String(letter)
        }
    }

    private mutating func unicodeEscape() -> String {
        if consume("{") { return "\\x{\(consume(through: "}"))}" }
        guard let first = codeUnit() else { return "u" }
        if let scalar = Unicode.Scalar(first) { return literal(scalar.value) }
        let afterFirst = rest
        if consume("\\u"), let second = codeUnit(), let scalar = Unicode.Scalar(lead: first, trail: second) {
            return literal(scalar.value)
        }
        rest = afterFirst
        return literal(UInt32(first))
    }

    private mutating func codeUnit() -> UInt16? {
        guard rest.count >= 4, let unit = UInt16(String(String.UnicodeScalarView(rest.prefix(4))), radix: 16) else {
            return nil
        }
        rest = rest.dropFirst(4)
        return unit
    }

    private func literal(_ codePoint: UInt32) -> String { "\\x{\(String(codePoint, radix: 16))}" }

    private mutating func consume(_ prefix: String) -> Bool {
        guard rest.starts(with: prefix.unicodeScalars) else { return false }
        rest = rest.dropFirst(prefix.unicodeScalars.count)
        return true
    }

    /// Returns what comes before `end`.
    private mutating func consume(through end: Unicode.Scalar) -> String {
        let taken = rest.prefix { $0 != end }
        rest = rest.dropFirst(taken.count + 1)
        return String(String.UnicodeScalarView(taken))
    }
}
