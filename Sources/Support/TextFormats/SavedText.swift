/// Text as people save it. Every file, line of input and HTTP body that has to be text goes through `utf8(_:)`.
///
/// The encoding is UTF-8. No other one is guessed, and no byte is replaced.
package enum SavedText {
    /// Windows' programs write it at the start of a file, and no editor shows it.
    static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// Returns the bytes without a byte order mark.
    ///
    /// - Throws: if they are not UTF-8, or have a zero byte. Latin letters in UTF-16 are valid UTF-8 with zeros between them.
    package static func utf8(_ bytes: [UInt8]) throws(InvalidText) -> [UInt8] {
        var invalidPosition = bytes.firstIndex(of: 0)
        do throws(UTF8.ValidationError) {
            _ = try UTF8Span(validating: bytes.span)
        } catch {
            invalidPosition = min(error.byteOffsets.lowerBound, invalidPosition ?? .max)
        }
        if let invalidPosition { throw InvalidText(at: invalidPosition, in: bytes) }
        return bytes.starts(with: byteOrderMark) ? Array(bytes.dropFirst(byteOrderMark.count)) : bytes
    }

    /// Returns the text that an editor shows, with a line feed for each line break.
    package static func string(_ bytes: [UInt8]) throws(InvalidText) -> String {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        var followsCarriageReturn = false
        for byte in try utf8(bytes) {
            let isCarriageReturn = byte == UInt8(ascii: "\r")
            if isCarriageReturn {
                text.append(UInt8(ascii: "\n"))
            } else if byte != UInt8(ascii: "\n") || !followsCarriageReturn {
                text.append(byte)
            }
            followsCarriageReturn = isCarriageReturn
        }
        return String(decoding: text, as: UTF8.self)
    }
}

/// Bytes that are no text. The description does not quote them, since they may be a password.
package struct InvalidText: Error, Equatable, CustomStringConvertible {
    /// What is wrong, to follow "is".
    package static let cause = "not text in UTF-8 (is it saved as UTF-16 or Windows-1252?)"

    /// The line with the first invalid byte, from 1.
    package let line: Int
    /// The position of that byte among all bytes, from 0.
    let position: Int

    fileprivate init(at position: Int, in bytes: [UInt8]) {
        self.position = position
        line = bytes.prefix(position).count { $0 == UInt8(ascii: "\n") } + 1
    }

    package var description: String { "line \(line) is \(Self.cause)" }
}

extension JSON {
    /// Parses a file or the body of a request.
    package init(saved bytes: [UInt8]) throws(JSONError) {
        let text: [UInt8]
        do {
            text = try SavedText.utf8(bytes)
        } catch {
            throw JSONError(message: "\(error)", column: error.position + 1)
        }
        try self.init(text)
    }
}

extension String {
    /// The first line that is not blank, which is where a file has its password.
    package var firstNonblankLine: String { String(withoutOuterBlankLines.unicodeScalars.prefix { $0 != "\n" }) }

    /// The text without its last line break, and without the lines around it that are empty or have only spaces.
    package var withoutOuterBlankLines: String {
        var lines = split(separator: "\n", omittingEmptySubsequences: false).drop { $0.allSatisfy(\.isWhitespace) }
        while lines.last?.allSatisfy(\.isWhitespace) == true { lines.removeLast() }
        return lines.joined(separator: "\n")
    }

    /// The text without the line breaks at its end, which editors and `echo` add to a file with one value.
    package var withoutFinalLineBreaks: String {
        var scalars = unicodeScalars[...]
        while scalars.last == "\n" { scalars.removeLast() }
        return String(scalars)
    }
}
