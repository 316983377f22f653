/// A word, a literal or an operator of an expression.
struct Token {
    enum Kind: Equatable {
        case identifier(String)
        case integer(Int128)
        case double(Double)
        case string(String)
        case symbol(String)
        case end
    }

    let kind: Kind
    /// In Unicode code points from 0.
    let position: Range<Int>
}

/// Splits an expression into tokens, by the lexical rules of CEL.
struct Lexer {
    /// A symbol comes before those that it begins with.
    private static let symbols = [
        "&&", "||", "==", "!=", "<=", ">=", "<", ">", "!", "+", "-", "*", "/", "%", "(", ")", "[", "]", ".", ",",
    ]
    /// What to say about the operators of other languages.
    private static let advice: KeyValuePairs<String, String> = [
        "=~": "a regular expression is written as FIELD.matches(\"...\")",
        "===": "equality is written as ==",
        "!==": "inequality is written as !=",
        "<>": "inequality is written as !=",
    ]
    private static let adviceOnCharacters: [Unicode.Scalar: String] = [
        "=": "equality is written as ==",
        "&": "write && or 'and'",
        "|": "write || or 'or'",
        "~": "a regular expression is written as FIELD.matches(\"...\")",
        "?": "there is no conditional operator: use && and ||",
        "$": "a field is written as value.NAME, or as value[\"NAME\"]",
    ]

    private let text: [Unicode.Scalar]
    private var position = 0

    /// Returns the tokens of a text. The last one is `end`.
    static func tokens(of text: String) throws(FilterError) -> [Token] {
        var lexer = Lexer(text: Array(text.unicodeScalars))
        var tokens: [Token] = []
        while tokens.last?.kind != .end {
            lexer.skip { $0.properties.isWhitespace }
            let start = lexer.position
            let kind = try lexer.readToken()
            tokens.append(Token(kind: kind, position: start..<lexer.position))
        }
        return tokens
    }

    static func isIdentifier(_ name: String) -> Bool {
        guard let first = name.unicodeScalars.first else { return false }
        return first.beginsIdentifier && name.unicodeScalars.allSatisfy(\.continuesIdentifier)
    }

    private mutating func readToken() throws(FilterError) -> Token.Kind {
        guard let first = peek() else { return .end }
        if first.isQuote { return .string(try readString(isRaw: false)) }
        if first == "r" || first == "R", peek(ahead: 1)?.isQuote == true {
            position += 1
            return .string(try readString(isRaw: true))
        }
        if first.isDigit { return try readNumber() }
        if first.beginsIdentifier {
            let start = position
            skip(while: \.continuesIdentifier)
            return .identifier(text(from: start))
        }
        return .symbol(try readSymbol(beginningWith: first))
    }

    private mutating func readSymbol(beginningWith first: Unicode.Scalar) throws(FilterError) -> String {
        for (symbol, advice) in Self.advice where isAt(symbol) {
            throw FilterError(advice, at: position..<position + symbol.count)
        }
        guard let symbol = Self.symbols.first(where: isAt) else {
            let message = Self.adviceOnCharacters[first] ?? "\(first.debugDescription) is not expected here"
            throw FilterError(message, at: position..<position + 1)
        }
        position += symbol.count
        return symbol
    }

    private mutating func readNumber() throws(FilterError) -> Token.Kind {
        let start = position
        skip(while: \.isDigit)
        if peek() == ".", peek(ahead: 1)?.isDigit == true {
            position += 1
            skip(while: \.isDigit)
        }
        if peek() == "e" || peek() == "E" {
            position += peek(ahead: 1) == "-" || peek(ahead: 1) == "+" ? 2 : 1
            skip(while: \.isDigit)
        }
        let digitsEnd = position
        skip(while: \.continuesIdentifier)
        let number = text(from: start)
        if position == digitsEnd {
            if let integer = Int128(number) { return .integer(integer) }
            if let double = Double(number), double.isFinite { return .double(double) }
        }
        throw FilterError("\(number) is not a number; a text needs quotes", at: start..<position)
    }

    /// Reads a string from its opening quote on. In a raw string a backslash is an ordinary character.
    private mutating func readString(isRaw: Bool) throws(FilterError) -> String {
        let start = position
        let quote = text[position]
        position += 1
        var content = String.UnicodeScalarView()
        while let character = peek() {
            position += 1
            if character == quote { return String(content) }
            content.append(character == "\\" && !isRaw ? try readEscape() : character)
        }
        throw FilterError("this string has no closing quote", at: start..<position)
    }

    /// Reads what follows a backslash.
    private mutating func readEscape() throws(FilterError) -> Unicode.Scalar {
        let start = position - 1
        guard let letter = peek() else { throw FilterError("a backslash ends the filter", at: start..<position) }
        position += 1
        switch letter {
        case "\\", "\"", "'": return letter
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            let digits = text[position...].prefix(4).prefix(while: \.properties.isASCIIHexDigit)
            position += digits.count
            let code = UInt32(String(String.UnicodeScalarView(digits)), radix: 16)
            guard digits.count == 4, let code, let character = Unicode.Scalar(code) else {
                throw FilterError("\\u needs the four hexadecimal digits of a character", at: start..<position)
            }
            return character
        default:
            throw FilterError(
                "this is no escape sequence: double the backslash, or write a raw string like r\"\\d+\"",
                at: start..<position)
        }
    }

    private func peek(ahead: Int = 0) -> Unicode.Scalar? {
        position + ahead < text.count ? text[position + ahead] : nil
    }

    private func isAt(_ symbol: String) -> Bool { text[position...].starts(with: symbol.unicodeScalars) }

    private func text(from start: Int) -> String { String(String.UnicodeScalarView(text[start..<position])) }

    private mutating func skip(while condition: (Unicode.Scalar) -> Bool) {
        while let character = peek(), condition(character) { position += 1 }
    }
}

extension Unicode.Scalar {
    var isDigit: Bool { ("0"..."9").contains(self) }
    fileprivate var isQuote: Bool { self == "\"" || self == "'" }
    fileprivate var beginsIdentifier: Bool { self == "_" || properties.isAlphabetic }
    fileprivate var continuesIdentifier: Bool { beginsIdentifier || isDigit }
}
