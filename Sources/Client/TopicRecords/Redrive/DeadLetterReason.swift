import MartletKafkaMessages

/// The message of a dead letter without the parts that differ from job to job. Letters are grouped and chosen by it.
///
/// Each number and each hexadecimal id becomes `#`: `order 17 timed out after 2.5 s` has the reason
/// `order # timed out after # s`. A status code, as in `HTTP 503`, names the cause and stays. The reason of a reason's text
/// is that reason again, so a user can name one by its text or by any of its messages.
package struct DeadLetterReason: Hashable, Sendable {
    private static let placeholder = UInt8(ascii: "#")
    /// A number after one of these words is a code.
    private static let wordsBeforeCodes: Set = ["code", "errno", "http", "smtp", "sqlstate", "status"]
    private static let longestCode = 5
    private static let shortestID = 8

    package let text: String

    /// - Parameter message: only as many bytes of it count as a worker may give.
    package init(message: String) {
        guard !message.isEmpty else {
            text = "No reason was given."
            return
        }
        var rest = Array(FailureReason.shortened(message).utf8)[...]
        var pattern: [UInt8] = []
        var previousWord: ArraySlice<UInt8> = []
        while let first = rest.first {
            let word = rest.prefix(while: \.isPartOfWord)
            if word.isEmpty {
                pattern.append(first)
                rest.removeFirst()
            } else {
                Self.append(word, after: previousWord, to: &pattern)
                previousWord = word
                rest.removeFirst(word.count)
            }
        }
        text = String(decoding: pattern, as: UTF8.self)
    }

    private static func append(_ word: ArraySlice<UInt8>, after previous: ArraySlice<UInt8>, to pattern: inout [UInt8])
    {
        if !word.contains(where: \.isDigit) || isCode(word, after: previous) {
            pattern += word
        } else if word.count >= shortestID, word.allSatisfy(\.isPartOfID) {
            appendPlaceholder(to: &pattern)
        } else {
            for byte in word {
                if byte.isDigit { appendPlaceholder(to: &pattern) } else { pattern.append(byte) }
            }
        }
    }

    private static func isCode(_ word: ArraySlice<UInt8>, after previous: ArraySlice<UInt8>) -> Bool {
        guard word.count <= longestCode, word.allSatisfy(\.isDigit) else { return false }
        return wordsBeforeCodes.contains(String(decoding: previous, as: UTF8.self).lowercased())
    }

    /// One placeholder stands for a whole number, such as `1,024` or `2.5`.
    private static func appendPlaceholder(to pattern: inout [UInt8]) {
        let ending = pattern.suffix(2)
        if ending.elementsEqual("#.".utf8) || ending.elementsEqual("#,".utf8) { pattern.removeLast() }
        if pattern.last != placeholder { pattern.append(placeholder) }
    }
}

extension UInt8 {
    fileprivate var isDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }

    fileprivate var isPartOfID: Bool { isDigit || self == UInt8(ascii: "-") || isLetter(upTo: "f") }

    fileprivate var isPartOfWord: Bool { isPartOfID || isLetter(upTo: "z") }

    /// Whether it is an ASCII letter of either case, from a to `last`.
    private func isLetter(upTo last: Unicode.Scalar) -> Bool {
        let lowercased = self | 0x20
        return UInt8(ascii: "a") <= lowercased && lowercased <= UInt8(ascii: last)
    }
}
