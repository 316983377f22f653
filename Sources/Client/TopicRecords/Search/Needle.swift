import CMartletLinux
import Glibc
import MartletTextFormats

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
        guard let first = bytes.first, let last = bytes.last else { return true }
        // For a short record, memmem takes longer to set up than this takes to rule it out.
        return text.mayHavePair(apart: bytes.count - 1) { ($0 ^ eight(first)) | ($1 ^ eight(last)) }
            && martlet_contains(start, text.count, bytes, bytes.count)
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

    /// False if no digit is followed by `e` or `E`.
    var mayHaveExponent: Bool {
        mayHavePair(apart: 1) {
            (($0 & eight(0xF0)) ^ eight(UInt8(ascii: "0"))) | (($1 | eight(0x20)) ^ eight(UInt8(ascii: "e")))
        }
    }

    /// False if no two bytes at this distance pass a test.
    ///
    /// - Parameter difference: is given eight pairs at a time, and returns a zero byte for each that passes.
    @inline(__always)
    fileprivate func mayHavePair(apart distance: Int, _ difference: (UInt64, UInt64) -> UInt64) -> Bool {
        let lastPlace = count - distance - 8
        guard lastPlace >= 0 else { return count > distance }
        func zeros(at place: Int) -> UInt64 {
            let word = difference(
                loadUnaligned(fromByteOffset: place, as: UInt64.self),
                loadUnaligned(fromByteOffset: place &+ distance, as: UInt64.self))
            return (word &- eight(1)) & ~word
        }
        var found = zeros(at: lastPlace)
        for step in 0..<(lastPlace + 7) / 8 { found |= zeros(at: 8 &* step) }
        return found & eight(0x80) != 0
    }
}

private func eight(_ byte: UInt8) -> UInt64 { UInt64(byte) &* 0x0101_0101_0101_0101 }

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
