import CMartletLinux
import Glibc

/// Bytes that are searched for.
package struct Needle: Sendable {
    private enum CaseRule {
        case exact
        case ignoringASCIICase
        case ignoringUnicodeCase
    }

    /// They are in lower case if case is ignored.
    package let bytes: [UInt8]
    private let caseRule: CaseRule

    package init(_ text: some StringProtocol, ignoresCase: Bool = false) {
        guard ignoresCase, text.lowercased() != text.uppercased() else {
            self.init(bytes: Array(text.utf8))
            return
        }
        self.init(
            bytes: Array(text.lowercased().utf8),
            caseRule: text.unicodeScalars.allSatisfy(\.isASCII) ? .ignoringASCIICase : .ignoringUnicodeCase)
    }

    package init(bytes: [UInt8]) { self.init(bytes: bytes, caseRule: .exact) }

    /// Makes a needle for which only the letters A to Z are equal to their lower case.
    init(ignoringASCIICaseOf bytes: [UInt8]) {
        self.init(bytes: bytes.map(\.asciiLowercased), caseRule: .ignoringASCIICase)
    }

    private init(bytes: [UInt8], caseRule: CaseRule) {
        self.bytes = bytes
        self.caseRule = caseRule
    }

    /// Whether the other bytes are exactly these.
    package func equals(_ other: UnsafeRawBufferPointer?) -> Bool {
        guard let other else { return false }
        return bytes.withUnsafeBytes(other.equals(bytes:))
    }

    package func occurs(in text: UnsafeRawBufferPointer?) -> Bool {
        guard let first = bytes.first, let last = bytes.last else { return true }
        guard let text else { return false }
        // For a short record, memmem takes longer to set up than `mayHavePair` takes to rule it out.
        switch caseRule {
        case .exact:
            let mayOccur = text.mayHavePair(apart: bytes.count - 1) { ($0 ^ eight(first)) | ($1 ^ eight(last)) }
            return mayOccur && bytes.withUnsafeBytes(text.contains(bytes:))
        case .ignoringASCIICase:
            // The two cases of a letter differ only in the bit 0x20.
            let mayOccur = text.mayHavePair(apart: bytes.count - 1) {
                (($0 ^ eight(first)) | ($1 ^ eight(last))) & ~eight(0x20)
            }
            return mayOccur && occurs(inLowercased: text.map(\.asciiLowercased))
        case .ignoringUnicodeCase:
            guard text.contains(where: { !Unicode.ASCII.isASCII($0) }) else { return false }
            return occurs(inLowercased: Array(String(decoding: text, as: UTF8.self).lowercased().utf8))
        }
    }

    private func occurs(inLowercased text: [UInt8]) -> Bool {
        text.withUnsafeBytes { bytes.withUnsafeBytes($0.contains(bytes:)) }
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

    @inline(__always)
    func equals(bytes other: UnsafeRawBufferPointer) -> Bool {
        guard count == other.count else { return false }
        guard let start = baseAddress, let otherStart = other.baseAddress else { return true }
        return memcmp(start, otherStart, count) == 0
    }

    func contains(bytes part: UnsafeRawBufferPointer) -> Bool {
        guard let partStart = part.baseAddress, !part.isEmpty else { return true }
        guard let start = baseAddress else { return false }
        return martlet_contains(start, count, partStart, part.count)
    }

    /// False if no two bytes at this distance pass a test.
    ///
    /// - Parameter difference: is given eight pairs at a time, and returns a zero byte for each that passes.
    @inline(__always)
    fileprivate func mayHavePair(apart distance: Int, _ difference: (UInt64, UInt64) -> UInt64) -> Bool {
        let lastPlace = count - distance - 8
        guard lastPlace >= 0 else { return count > distance }
        func zeros(at position: Int) -> UInt64 {
            let word = difference(
                loadUnaligned(fromByteOffset: position, as: UInt64.self),
                loadUnaligned(fromByteOffset: position &+ distance, as: UInt64.self))
            return zeroBytes(of: word)
        }
        var found = zeros(at: lastPlace)
        for step in 0..<(lastPlace + 7) / 8 { found |= zeros(at: 8 &* step) }
        return found != 0
    }
}

extension UInt8 {
    var asciiLowercased: UInt8 { self &- UInt8(ascii: "A") < 26 ? self | 0x20 : self }
    var asciiUppercased: UInt8 { self &- UInt8(ascii: "a") < 26 ? self & ~0x20 : self }
}

/// Returns a word with eight copies of a byte.
@inline(__always)
func eight(_ byte: UInt8) -> UInt64 { UInt64(byte) &* 0x0101_0101_0101_0101 }

/// Returns 0 if no byte of the word is zero. Otherwise the lowest bit that is set is in the lowest such byte.
@inline(__always)
func zeroBytes(of word: UInt64) -> UInt64 { (word &- eight(1)) & ~word & eight(0x80) }
