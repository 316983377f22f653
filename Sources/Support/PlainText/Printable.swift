extension StringProtocol {
    /// The text with control characters escaped, as in `\u{1b}`, because they could move a terminal's cursor or begin a
    /// new line.
    package var printable: String {
        var text = ""
        for scalar in unicodeScalars {
            let isControl = [.control, .lineSeparator, .paragraphSeparator].contains(scalar.properties.generalCategory)
            text +=
                isControl || scalar.properties.isBidiControl
                ? "\\u{\(String(scalar.value, radix: 16))}" : String(scalar)
        }
        return text
    }

    /// The text as one word of a suggested command. Names come from other clients, and must not run when they are pasted.
    package var shellWord: String {
        let scalars = printable.unicodeScalars
        let isPlain = scalars.allSatisfy {
            $0.properties.isAlphabetic || "0123456789-_.:/@".unicodeScalars.contains($0)
        }
        return isPlain ? String(self) : "'\(scalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined())'"
    }
}

extension String {
    /// A name in camel case as words: `PrepareCommit` becomes `prepare commit`.
    package var lowercasedWords: String {
        var text = ""
        for character in self {
            if character.isUppercase, !text.isEmpty { text.append(" ") }
            text.append(contentsOf: character.lowercased())
        }
        return text
    }

    /// The string without white space at its beginning and end.
    package var trimmingSpace: String {
        guard let first = firstIndex(where: { !$0.isWhitespace }), let last = lastIndex(where: { !$0.isWhitespace })
        else { return "" }
        return String(self[first...last])
    }
}
