/// Parses the text of one JSON value (RFC 8259).
struct JSONReader {
    /// The maximum depth of nested values. Deeper nesting is refused, because it could exhaust the stack.
    private static let maximumDepth = 256

    let bytes: [UInt8]
    private let verbatimMembers: [String]
    private var position = 0

    init(bytes: [UInt8], verbatimMembers: [String]) {
        self.bytes = bytes
        self.verbatimMembers = verbatimMembers
    }

    mutating func end() throws(JSONError) {
        skipSpace()
        guard position == bytes.count else { throw error("there is more text after the value") }
    }

    mutating func value(depth: Int) throws(JSONError) -> JSON {
        guard depth < JSONReader.maximumDepth else { throw error("values are nested too deeply") }
        skipSpace()
        switch peek {
        case UInt8(ascii: "{"): return .object(try object(depth))
        case UInt8(ascii: "["): return .array(try array(depth))
        case UInt8(ascii: "\""): return .string(try string())
        case UInt8(ascii: "t"): return try word("true", .bool(true))
        case UInt8(ascii: "f"): return try word("false", .bool(false))
        case UInt8(ascii: "n"): return try word("null", .null)
        default: return .number(try number())
        }
    }

    private mutating func object(_ depth: Int) throws(JSONError) -> [JSON.Member] {
        position += 1
        var members: [JSON.Member] = []
        skipSpace()
        if take("}") { return members }
        repeat {
            skipSpace()
            guard peek == UInt8(ascii: "\"") else { throw error("a name in quotes is missing") }
            let name = try string()
            skipSpace()
            guard take(":") else { throw error("a colon is missing") }
            skipSpace()
            let start = position
            var value = try value(depth: depth + 1)
            if verbatimMembers.contains(name), value.members != nil || value.elements != nil {
                value = .string(String(decoding: bytes[start..<position], as: UTF8.self))
            }
            members.append(JSON.Member(name, value))
            skipSpace()
        } while take(",")
        guard take("}") else { throw error("'}' is missing") }
        return members
    }

    private mutating func array(_ depth: Int) throws(JSONError) -> [JSON] {
        position += 1
        var elements: [JSON] = []
        skipSpace()
        if take("]") { return elements }
        repeat {
            elements.append(try value(depth: depth + 1))
            skipSpace()
        } while take(",")
        guard take("]") else { throw error("']' is missing") }
        return elements
    }

    private mutating func string() throws(JSONError) -> String {
        position += 1
        let end = endOfString
        // No escape is shorter than what it stands for.
        let text = try withUnsafeTemporaryAllocation(of: UInt8.self, capacity: end - position) {
            room throws(JSONError) in
            let text = UnsafeBufferPointer(rebasing: room[..<(try unescape(upTo: end, into: room))])
            return text.reduce(0, |) < 0x80
                ? String(decoding: text, as: UTF8.self) : String(validating: text, as: UTF8.self)
        }
        guard take("\"") else { throw error("a string does not end") }
        guard let text else { throw error("a string is not UTF-8") }
        return text
    }

    /// Returns the number of bytes written.
    private mutating func unescape(upTo end: Int, into text: UnsafeMutableBufferPointer<UInt8>) throws(JSONError) -> Int
    {
        var count = 0
        while position < end {
            var byte = bytes[position]
            position += 1
            guard byte >= 32 else { throw error("a string has a control character") }
            if byte == UInt8(ascii: "\\") {
                let scalar = try escape()
                guard scalar.isASCII else {
                    count = text[count...].initialize(fromContentsOf: scalar.utf8)
                    continue
                }
                byte = UInt8(ascii: scalar)
            }
            text[count] = byte
            count += 1
        }
        return count
    }

    /// The position of the next quote that is not escaped, or the end of the text.
    private var endOfString: Int {
        var end = position
        while end < bytes.count, bytes[end] != UInt8(ascii: "\"") { end += bytes[end] == UInt8(ascii: "\\") ? 2 : 1 }
        return min(end, bytes.count)
    }

    private mutating func escape() throws(JSONError) -> Unicode.Scalar {
        guard let letter = peek.map(Unicode.Scalar.init) else { throw error("a string does not end") }
        position += 1
        switch letter {
        case "\"", "\\", "/": return letter
        case "b": return "\u{8}"
        case "f": return "\u{C}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            guard let scalar = Unicode.Scalar(try codePoint()) else { throw error("half of a surrogate pair") }
            return scalar
        default: throw error("an invalid escape sequence")
        }
    }

    private mutating func codePoint() throws(JSONError) -> UInt32 {
        let first = try hexadecimal()
        guard first >= 0xD800, first < 0xDC00 else { return first }
        guard take("\\"), take("u") else { throw error("half of a surrogate pair") }
        let second = try hexadecimal()
        guard second >= 0xDC00, second < 0xE000 else { throw error("half of a surrogate pair") }
        return 0x10000 + (first - 0xD800) << 10 + (second - 0xDC00)
    }

    private mutating func hexadecimal() throws(JSONError) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = peek, let digit = Character(Unicode.Scalar(byte)).hexDigitValue else {
                throw error("four hexadecimal digits are missing")
            }
            value = value << 4 | UInt32(digit)
            position += 1
        }
        return value
    }

    private mutating func number() throws(JSONError) -> String {
        let start = position
        _ = take("-")
        let whole = digits()
        guard whole > 0, whole == 1 || bytes[position - whole] != UInt8(ascii: "0") else { throw notAValue(start) }
        if take("."), digits() == 0 { throw notAValue(start) }
        if take("e") || take("E") {
            if !take("+") { _ = take("-") }
            if digits() == 0 { throw notAValue(start) }
        }
        return String(decoding: bytes[start..<position], as: UTF8.self)
    }

    private mutating func digits() -> Int {
        let start = position
        while let byte = peek, byte >= 48, byte <= 57 { position += 1 }
        return position - start
    }

    private mutating func word(_ text: String, _ value: JSON) throws(JSONError) -> JSON {
        let start = position
        for byte in text.utf8 {
            guard peek == byte else { throw notAValue(start) }
            position += 1
        }
        return value
    }

    private var peek: UInt8? { position < bytes.count ? bytes[position] : nil }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard peek == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    private mutating func skipSpace() {
        while let byte = peek, byte == 32 || (byte >= 9 && byte <= 13 && byte != 11 && byte != 12) { position += 1 }
    }

    private func notAValue(_ start: Int) -> JSONError {
        JSONError(message: start < bytes.count ? "this is not a JSON value" : "a value is missing", column: start + 1)
    }

    private func error(_ message: String) -> JSONError { JSONError(message: message, column: position + 1) }
}
