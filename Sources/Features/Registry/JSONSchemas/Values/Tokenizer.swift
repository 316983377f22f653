import SchemaCore

/// One value of a JSON text. The items of an array follow its token; so do the names and values of an object, in turns.
struct Token {
    /// `integer` stands for a number that is written without fraction and exponent.
    let type: Types
    /// Where the text of a scalar starts.
    let start: UInt32
    /// The bytes of a scalar, the items of an array or the members of an object.
    var count: UInt32
    /// The first token that is not a part of this value.
    var next: UInt32
}

/// Splits a JSON text into tokens. It takes the same texts as `JSON.init`, but allocates nothing for each value:
/// strings are unescaped where they stand.
struct Tokenizer {
    private static let maximumDepth = 256

    private let text: UnsafeMutableBufferPointer<UInt8>
    private var position = 0
    private var tokens: [Token] = []

    static func tokens(overwriting text: UnsafeMutableBufferPointer<UInt8>) throws(PayloadError) -> [Token] {
        guard text.count < UInt32.max else { throw PayloadError("the payload is too large") }
        var tokenizer = Tokenizer(text: text)
        tokenizer.tokens.reserveCapacity(min(text.count / 4, 4096))
        try tokenizer.value(depth: 0)
        guard tokenizer.position == text.count else { throw tokenizer.expected("the end") }
        return tokenizer.tokens
    }

    private init(text: UnsafeMutableBufferPointer<UInt8>) { self.text = text }

    private mutating func value(depth: Int) throws(PayloadError) {
        guard depth < Tokenizer.maximumDepth else {
            throw PayloadError("the payload is nested more than \(Tokenizer.maximumDepth) deep")
        }
        skipSpace()
        switch peek {
        case UInt8(ascii: "{"): try container(.object, closer: "}", depth: depth)
        case UInt8(ascii: "["): try container(.array, closer: "]", depth: depth)
        case UInt8(ascii: "\""): try string()
        case UInt8(ascii: "t"): try word("true", .boolean)
        case UInt8(ascii: "f"): try word("false", .boolean)
        case UInt8(ascii: "n"): try word("null", .null)
        default: try number()
        }
        skipSpace()
    }

    private mutating func container(_ type: Types, closer: Unicode.Scalar, depth: Int) throws(PayloadError) {
        let index = tokens.count
        append(type, position..<position)
        position += 1
        skipSpace()
        if take(closer) { return }
        repeat {
            if type == .object {
                skipSpace()
                try string()
                skipSpace()
                guard take(":") else { throw expected("':'") }
            }
            try value(depth: depth + 1)
            tokens[index].count += 1
        } while take(",")
        guard take(closer) else { throw expected("',' or '\(closer)'") }
        tokens[index].next = UInt32(tokens.count)
    }

    private mutating func string() throws(PayloadError) {
        guard take("\"") else { throw expected("a name in quotes") }
        let start = position
        var end = position
        var bits: UInt8 = 0
        while !take("\"") {
            let byte = peek
            guard byte >= 32 else { throw expected("the end of the string") }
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
            position = start
            throw expected("a string in UTF-8")
        }
        append(.string, start..<end)
    }

    private mutating func escape() throws(PayloadError) -> Unicode.Scalar {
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
            if take("\\"), take("u"), let scalar = Unicode.Scalar(lead: first, trail: try codeUnit()) { return scalar }
            throw expected("both halves of a surrogate pair")
        default:
            position -= 1
            throw expected("an escape sequence")
        }
    }

    private mutating func codeUnit() throws(PayloadError) -> UInt16 {
        var unit: UInt16 = 0
        for _ in 0..<4 {
            guard let digit = peek.hexadecimalValue else { throw expected("a hexadecimal digit") }
            unit = unit << 4 | UInt16(digit)
            position += 1
        }
        return unit
    }

    private mutating func number() throws(PayloadError) {
        let start = position
        guard take("-") || peek.isDigit else { throw expected("a value") }
        if !take("0") { try digits() }
        let integerEnd = position
        if take(".") { try digits() }
        if take("e") || take("E") {
            _ = take("+") || take("-")
            try digits()
        }
        append(position == integerEnd ? .integer : .number, start..<position)
    }

    private mutating func digits() throws(PayloadError) {
        guard peek.isDigit else { throw expected("a digit") }
        while peek.isDigit { position += 1 }
    }

    private mutating func word(_ word: String, _ type: Types) throws(PayloadError) {
        guard text[position...].starts(with: word.utf8) else { throw expected("a value") }
        append(type, position..<position + word.utf8.count)
        position += word.utf8.count
    }

    private mutating func append(_ type: Types, _ range: Range<Int>) {
        let next = UInt32(tokens.count + 1)
        tokens.append(Token(type: type, start: UInt32(range.lowerBound), count: UInt32(range.count), next: next))
    }

    /// The next byte. At the end it is 0, which JSON allows nowhere.
    private var peek: UInt8 { position < text.count ? text[position] : 0 }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard peek == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    private mutating func skipSpace() {
        while peek == 32 || peek == 10 || peek == 13 || peek == 9 { position += 1 }
    }

    private func expected(_ what: String) -> PayloadError {
        PayloadError("the payload is not JSON: expected \(what) at column \(position + 1)")
    }
}

extension Unicode.Scalar {
    /// The scalar of a surrogate pair of UTF-16.
    init?(lead: UInt16, trail: UInt16) {
        guard UTF16.isLeadSurrogate(lead), UTF16.isTrailSurrogate(trail) else { return nil }
        self.init(0x10000 + UInt32(lead & 0x3FF) << 10 + UInt32(trail & 0x3FF))
    }
}
