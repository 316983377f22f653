/// One value of a JSON text. The items of an array follow its token; so do the names and values of an object, in turns.
public struct JSONToken: Sendable {
    public enum Kind: Sendable {
        /// `integer` is a number that is written without fraction and exponent.
        case null, boolean, integer, number, string, array, object
    }

    public let kind: Kind
    /// Where the text of the value starts; for a string, behind the quote.
    public let start: UInt32
    /// The bytes of a scalar, the items of an array or the members of an object.
    public fileprivate(set) var count: UInt32
    /// The first token that is not a part of this value.
    public fileprivate(set) var next: UInt32
}

/// Splits a JSON text (RFC 8259) into tokens. It allocates nothing for each value: strings are unescaped in place.
public struct JSONTokenizer {
    /// What the grammar requires at the place where a text stops being JSON.
    public enum Expectation: String, Sendable {
        case value = "a value"
        case digit = "a digit"
        case name = "a name in quotes"
        case colon = "':'"
        case restOfObject = "',' or '}'"
        case restOfArray = "',' or ']'"
        case restOfString = "the end of the string"
        case escape = "an escape sequence"
        case hexadecimalDigit = "a hexadecimal digit"
        case surrogatePair = "both halves of a surrogate pair"
        case end = "the end"
    }

    /// Why a text is rejected. Positions count bytes from 0.
    public enum Failure: Error {
        case tooLarge
        case tooDeep(position: Int)
        case notUTF8(string: Range<Int>)
        case expected(Expectation, position: Int)
    }

    /// Deeper nesting is rejected, because it could exhaust the stack.
    public static let maximumDepth = 256

    private let text: UnsafeMutableBufferPointer<UInt8>
    private var position = 0
    private var tokens: [JSONToken] = []

    /// Returns the tokens of `text`, and unescapes its strings.
    ///
    /// - Throws: if `text` is not exactly one JSON value, is nested too deeply, or has 4 GiB or more.
    public static func tokens(overwriting text: inout [UInt8]) throws(Failure) -> [JSONToken] {
        guard text.count < UInt32.max else { throw .tooLarge }
        return try text.withUnsafeMutableBufferPointer { text throws(Failure) in
            var tokenizer = JSONTokenizer(text: text)
            tokenizer.tokens.reserveCapacity(min(text.count / 4, 4096))
            try tokenizer.value(depth: 0)
            tokenizer.skipSpace()
            guard tokenizer.position == text.count else { throw tokenizer.expected(.end) }
            return tokenizer.tokens
        }
    }

    private init(text: UnsafeMutableBufferPointer<UInt8>) { self.text = text }

    private mutating func value(depth: Int) throws(Failure) {
        skipSpace()
        guard depth < JSONTokenizer.maximumDepth else { throw .tooDeep(position: position) }
        switch peek {
        case UInt8(ascii: "{"): try container(.object, closer: "}", depth: depth)
        case UInt8(ascii: "["): try container(.array, closer: "]", depth: depth)
        case UInt8(ascii: "\""): try string()
        case UInt8(ascii: "t"): try word("true", .boolean)
        case UInt8(ascii: "f"): try word("false", .boolean)
        case UInt8(ascii: "n"): try word("null", .null)
        default: try number()
        }
    }

    private mutating func container(_ kind: JSONToken.Kind, closer: Unicode.Scalar, depth: Int) throws(Failure) {
        let index = tokens.count
        append(kind, position..<position)
        position += 1
        skipSpace()
        if consume(closer) { return }
        repeat {
            if kind == .object {
                skipSpace()
                try string()
                skipSpace()
                guard consume(":") else { throw expected(.colon) }
            }
            try value(depth: depth + 1)
            skipSpace()
            tokens[index].count += 1
        } while consume(",")
        guard consume(closer) else { throw expected(kind == .object ? .restOfObject : .restOfArray) }
        tokens[index].next = UInt32(tokens.count)
    }

    private mutating func string() throws(Failure) {
        guard consume("\"") else { throw expected(.name) }
        let start = position
        var end = position
        var bits: UInt8 = 0
        // Nothing has to be moved before the first escape.
        for byte in text[start...] {
            guard byte >= 32, byte != UInt8(ascii: "\""), byte != UInt8(ascii: "\\") else { break }
            bits |= byte
            end &+= 1
        }
        position = end
        while !consume("\"") {
            let byte = peek
            guard byte >= 32 else { throw expected(.restOfString) }
            position += 1
            if byte == UInt8(ascii: "\\") {
                for unit in try escape().utf8 {
                    text[end] = unit
                    end += 1
                }
            } else {
                bits |= byte
                text[end] = byte
                end += 1
            }
        }
        let content = UnsafeBufferPointer(rebasing: text[start..<end])
        if bits >= 0x80,
            transcode(content.makeIterator(), from: UTF8.self, to: UTF8.self, stoppingOnError: true, into: { _ in })
        {
            throw .notUTF8(string: start..<position)
        }
        append(.string, start..<end)
    }

    private mutating func escape() throws(Failure) -> Unicode.Scalar {
        let letter = Unicode.Scalar(peek)
        position += 1
        switch letter {
        case "\"", "\\", "/": return letter
        case "b": return "\u{8}"
        case "f": return "\u{C}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            let first = try codeUnit()
            if let scalar = Unicode.Scalar(first) { return scalar }
            if consume("\\"), consume("u"), let scalar = Unicode.Scalar(lead: first, trail: try codeUnit()) {
                return scalar
            }
            throw expected(.surrogatePair)
        default:
            position -= 1
            throw expected(.escape)
        }
    }

    private mutating func codeUnit() throws(Failure) -> UInt16 {
        var unit: UInt16 = 0
        for _ in 0..<4 {
            guard let digit = Character(Unicode.Scalar(peek)).hexDigitValue else { throw expected(.hexadecimalDigit) }
            unit = unit << 4 | UInt16(digit)
            position += 1
        }
        return unit
    }

    private mutating func number() throws(Failure) {
        let start = position
        guard consume("-") || isAtDigit else { throw expected(.value) }
        if !consume("0") { try digits() }
        let integerEnd = position
        if consume(".") { try digits() }
        if consume("e") || consume("E") {
            _ = consume("+") || consume("-")
            try digits()
        }
        append(position == integerEnd ? .integer : .number, start..<position)
    }

    private mutating func digits() throws(Failure) {
        guard isAtDigit else { throw expected(.digit) }
        while isAtDigit { position += 1 }
    }

    private mutating func word(_ word: String, _ kind: JSONToken.Kind) throws(Failure) {
        guard text[position...].starts(with: word.utf8) else { throw expected(.value) }
        append(kind, position..<position + word.utf8.count)
        position += word.utf8.count
    }

    private mutating func append(_ kind: JSONToken.Kind, _ range: Range<Int>) {
        let next = UInt32(tokens.count + 1)
        tokens.append(JSONToken(kind: kind, start: UInt32(range.lowerBound), count: UInt32(range.count), next: next))
    }

    /// The next byte. At the end it is 0, which JSON allows nowhere.
    private var peek: UInt8 { position < text.count ? text[position] : 0 }

    private var isAtDigit: Bool { peek &- UInt8(ascii: "0") < 10 }

    private mutating func consume(_ character: Unicode.Scalar) -> Bool {
        guard peek == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    private mutating func skipSpace() {
        while peek == 32 || peek == 10 || peek == 13 || peek == 9 { position += 1 }
    }

    private func expected(_ what: Expectation) -> Failure { .expected(what, position: position) }
}

extension Unicode.Scalar {
    /// The scalar of a surrogate pair of UTF-16.
    public init?(lead: UInt16, trail: UInt16) {
        guard UTF16.isLeadSurrogate(lead), UTF16.isTrailSurrogate(trail) else { return nil }
        self.init(0x10000 + UInt32(lead & 0x3FF) << 10 + UInt32(trail & 0x3FF))
    }
}
