import CMartletRe2

/// Why RE2 did not compile an expression. The texts are those of Kafka's library, RE2/J.
public enum RegularExpressionError: String, Error, CustomStringConvertible {
    case invalidEscape = "invalid escape sequence"
    case invalidCharacterClass = "invalid character class"
    case invalidCharacterRange = "invalid character class range"
    case missingBracket = "missing closing ]"
    case missingParenthesis = "missing closing )"
    case unexpectedParenthesis = "unexpected )"
    case trailingBackslash = "trailing backslash at end of expression"
    case missingRepeatArgument = "missing argument to repetition operator"
    case invalidRepeatCount = "invalid repeat count"
    case nestedRepeat = "invalid nested repetition operator"
    case unsupportedPerlSyntax = "invalid or unsupported Perl syntax"
    case invalidUTF8 = "invalid UTF-8"
    case invalidNamedCapture = "invalid named capture"
    case tooLarge = "it would need too much memory"
    case other = "it cannot be read"

    public var description: String { rawValue }

    init(_ problem: martlet_re2_problem) {
        switch problem {
        case MARTLET_RE2_ESCAPE: self = .invalidEscape
        case MARTLET_RE2_CHARACTER_CLASS: self = .invalidCharacterClass
        case MARTLET_RE2_CHARACTER_RANGE: self = .invalidCharacterRange
        case MARTLET_RE2_MISSING_BRACKET: self = .missingBracket
        case MARTLET_RE2_MISSING_PARENTHESIS: self = .missingParenthesis
        case MARTLET_RE2_UNEXPECTED_PARENTHESIS: self = .unexpectedParenthesis
        case MARTLET_RE2_TRAILING_BACKSLASH: self = .trailingBackslash
        case MARTLET_RE2_REPEAT_ARGUMENT: self = .missingRepeatArgument
        case MARTLET_RE2_REPEAT_SIZE: self = .invalidRepeatCount
        case MARTLET_RE2_REPEAT_OPERATOR: self = .nestedRepeat
        case MARTLET_RE2_PERL_OPERATOR: self = .unsupportedPerlSyntax
        case MARTLET_RE2_UTF8: self = .invalidUTF8
        case MARTLET_RE2_NAMED_CAPTURE: self = .invalidNamedCapture
        case MARTLET_RE2_TOO_LARGE: self = .tooLarge
        default: self = .other
        }
    }
}
