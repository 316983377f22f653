extension StringProtocol {
    /// The text with all control characters escaped, as in `\u001b`. That is JSON's notation, so JSON keeps its meaning.
    ///
    /// A command needs this only for text that has to be harmless in a pipe or a log too.
    package var printable: String {
        escaping { scalar in
            [.control, .lineSeparator, .paragraphSeparator].contains(scalar.properties.generalCategory)
                || scalar.properties.isBidiControl
        }
    }

    /// The text with its line breaks and tabs escaped, so that a name cannot imitate a further line or column.
    package var onOneLine: String { escaping { $0 == "\n" || $0 == "\r" || $0 == "\t" } }

    /// - Parameter isEscaped: must be false above U+FFFF.
    private func escaping(where isEscaped: (Unicode.Scalar) -> Bool) -> String {
        var text = ""
        for scalar in unicodeScalars {
            if isEscaped(scalar) {
                text += "\\u" + ("000" + String(scalar.value, radix: 16)).suffix(4)
            } else {
                text.unicodeScalars.append(scalar)
            }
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
