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
        let start = position
        bytes.withUnsafeBufferPointer { bytes in
            while position < bytes.count, bytes[position] >= 32, bytes[position] != UInt8(ascii: "\""),
                bytes[position] != UInt8(ascii: "\\")
            { position += 1 }
        }
        var text = Array(bytes[start..<position])
        while let byte = peek {
            position += 1
            switch byte {
            case UInt8(ascii: "\""):
                guard let valid = String(validating: text, as: UTF8.self) else { throw error("a string is not UTF-8") }
                return valid
            case UInt8(ascii: "\\"): try escape(into: &text)
            case 0..<32: throw error("a string has a control character")
            default: text.append(byte)
            }
        }
        throw error("a string does not end")
    }

    private mutating func escape(into text: inout [UInt8]) throws(JSONError) {
        guard let byte = peek else { throw error("a string does not end") }
        position += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): text.append(byte)
        case UInt8(ascii: "b"): text.append(8)
        case UInt8(ascii: "f"): text.append(12)
        case UInt8(ascii: "n"): text.append(10)
        case UInt8(ascii: "r"): text.append(13)
        case UInt8(ascii: "t"): text.append(9)
        case UInt8(ascii: "u"):
            guard let scalar = Unicode.Scalar(try codePoint()) else { throw error("half of a surrogate pair") }
            text.append(contentsOf: UTF8.encode(scalar).map { Array($0) } ?? [])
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
