import CMartletSystem
import Glibc
import TextFormats

/// Bytes that are searched for.
struct Needle {
    let bytes: [UInt8]

    init(_ text: some StringProtocol) { bytes = Array(text.utf8) }
    init(bytes: [UInt8]) { self.bytes = bytes }

    func equals(_ other: UnsafeRawBufferPointer?) -> Bool {
        guard let other, other.count == bytes.count else { return false }
        return other.elementsEqual(bytes)
    }

    func occurs(in text: UnsafeRawBufferPointer?) -> Bool {
        guard let text, let start = text.baseAddress else { return bytes.isEmpty }
        return martlet_contains(start, text.count, bytes, bytes.count)
    }

    /// Also finds what JSON has escaped, such as `é` in `"caf\u00e9"`.
    func occurs(inTextOrJSON text: UnsafeRawBufferPointer?) -> Bool {
        if occurs(in: text) { return true }
        guard let text, text.hasBackslash else { return false }
        return TokenizedJSON.test(text) { json in
            json.tokens.indices.contains { json.tokens[$0].kind == .string && occurs(in: json.text(at: $0)) }
        }
    }
}

extension UnsafeRawBufferPointer {
    var hasBackslash: Bool { baseAddress.flatMap { memchr($0, Int32(UInt8(ascii: "\\")), count) } != nil }
}

/// A JSON text whose strings are unescaped.
struct TokenizedJSON {
    let tokens: [JSONToken]
    private let bytes: UnsafeRawBufferPointer

    /// False if the text is not JSON.
    static func test(_ text: UnsafeRawBufferPointer, _ condition: (TokenizedJSON) -> Bool) -> Bool {
        var copy = Array(text)
        guard let tokens = try? JSONTokenizer.tokens(overwriting: &copy) else { return false }
        return copy.withUnsafeBytes { condition(TokenizedJSON(tokens: tokens, bytes: $0)) }
    }

    /// The text of a scalar.
    func text(at index: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: bytes[Int(tokens[index].start)...].prefix(Int(tokens[index].count)))
    }
}
