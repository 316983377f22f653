extension UnsafeRawBufferPointer {
    /// The text with JSON's escapes replaced by their characters; nil if it has no backslash or no double quote.
    ///
    /// The text need not be valid JSON. It may be truncated, have Python's `NaN`, or be a log line with JSON in it.
    package var withoutJSONEscapes: [UInt8]? {
        guard hasBackslash, contains(UInt8(ascii: "\"")) else { return nil }
        var text: [UInt8] = []
        text.reserveCapacity(count)
        var position = 0
        while position < count {
            if let escape = escape(at: position) {
                text.append(contentsOf: escape.character.utf8)
                position += escape.length
            } else {
                text.append(self[position])
                position += 1
            }
        }
        return text
    }

    /// Returns nil unless a valid escape begins at this position.
    private func escape(at position: Int) -> (character: Unicode.Scalar, length: Int)? {
        guard self[position] == UInt8(ascii: "\\"), position + 1 < count else { return nil }
        let letter = Unicode.Scalar(self[position + 1])
        switch letter {
        case "\"", "\\", "/": return (letter, 2)
        case "b": return ("\u{8}", 2)
        case "f": return ("\u{C}", 2)
        case "n": return ("\n", 2)
        case "r": return ("\r", 2)
        case "t": return ("\t", 2)
        default: break
        }
        guard let first = codeUnit(at: position) else { return nil }
        if let character = Unicode.Scalar(first) { return (character, 6) }
        guard UTF16.isLeadSurrogate(first), let second = codeUnit(at: position + 6), UTF16.isTrailSurrogate(second)
        else { return nil }
        return String(decoding: [first, second], as: UTF16.self).unicodeScalars.first.map { ($0, 12) }
    }

    /// Reads an escape like `\u00fc`.
    private func codeUnit(at position: Int) -> UInt16? {
        guard position + 6 <= count, self[position...].starts(with: "\\u".utf8) else { return nil }
        return UInt16(String(decoding: self[position + 2..<position + 6], as: UTF8.self), radix: 16)
    }
}
