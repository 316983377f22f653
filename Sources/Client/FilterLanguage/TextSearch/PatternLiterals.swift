/// Texts of which each match of a regular expression contains one, such as `time` and `refused` for `time.?out|refused`.
///
/// It looks only outside of groups and character classes, and gives up on the rarer parts of RE2's syntax.
struct PatternLiterals {
    /// The longest required text of each alternative, in UTF-8.
    private(set) var alternatives: [[UInt8]] = []
    /// Whether the pattern begins with `(?i)`.
    let ignoresCase: Bool
    private var rest: ArraySlice<Unicode.Scalar>
    /// The characters that were read last, and that a match has side by side.
    private var run: [Unicode.Scalar] = []
    private var longestRun: [Unicode.Scalar] = []

    /// Returns nil if no such texts are known.
    ///
    /// - Parameter pattern: one that RE2 has accepted.
    init?(of pattern: String) {
        let flag = "(?i)".unicodeScalars
        ignoresCase = pattern.unicodeScalars.starts(with: flag)
        rest = Array(pattern.unicodeScalars).dropFirst(ignoresCase ? flag.count : 0)
        var groupDepth = 0
        while let character = rest.popFirst() {
            guard read(character, groupDepth: &groupDepth) else { return nil }
        }
        guard endAlternative() else { return nil }
    }

    /// Returns false to give up.
    private mutating func read(_ character: Unicode.Scalar, groupDepth: inout Int) -> Bool {
        switch character {
        case "\\": return readEscape(isInGroup: groupDepth > 0)
        case "[":
            endRun()
            return skipCharacterClass()
        case "(":
            endRun()
            groupDepth += 1
            // Any other `(?` may set flags.
            return rest.first != "?" || rest.starts(with: "?:".unicodeScalars)
        case ")": groupDepth -= 1
        case _ where groupDepth > 0: break
        case "|": return endAlternative()
        case ".", "^", "$", "+": endRun()
        case "?", "*": endRunWithoutLastCharacter()
        case "{":
            endRunWithoutLastCharacter()
            rest = rest.drop { $0.isDigit || $0 == "," }
            return rest.popFirst() == "}"
        default: append(character)
        }
        return true
    }

    private mutating func readEscape(isInGroup: Bool) -> Bool {
        guard let escaped = rest.popFirst(), escaped.isASCII else { return false }
        if "dDsSwWbBAz".unicodeScalars.contains(escaped) {
            endRun()
            return true
        }
        guard !escaped.properties.isAlphabetic, !escaped.isDigit else { return false }
        if !isInGroup { append(escaped) }
        return true
    }

    /// Skips a class from behind its `[` on. A `]` at its start is a member.
    private mutating func skipCharacterClass() -> Bool {
        if rest.first == "^" { rest.removeFirst() }
        if rest.first == "]" { rest.removeFirst() }
        while let character = rest.popFirst() {
            switch character {
            case "]": return true
            case "[": return false
            case "\\": rest = rest.dropFirst()
            default: break
            }
        }
        return false
    }

    private mutating func append(_ character: Unicode.Scalar) {
        // Unicode's case folding also makes k equal to the Kelvin sign, and s to the long s.
        let foldsOutsideASCII = !character.isASCII || "kKsS".unicodeScalars.contains(character)
        if ignoresCase, foldsOutsideASCII {
            endRun()
        } else {
            run.append(character)
        }
    }

    /// Ends the run before a repetition that may match nothing.
    private mutating func endRunWithoutLastCharacter() {
        run = run.dropLast()
        endRun()
    }

    private mutating func endRun() {
        if run.count > longestRun.count { longestRun = run }
        run = []
    }

    /// Returns false if the alternative requires no text.
    private mutating func endAlternative() -> Bool {
        endRun()
        guard !longestRun.isEmpty else { return false }
        alternatives.append(Array(String(String.UnicodeScalarView(longestRun)).utf8))
        longestRun = []
        return true
    }
}
