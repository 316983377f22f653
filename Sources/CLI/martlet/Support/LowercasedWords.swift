extension String {
    /// A name in camel case as words: `PrepareCommit` becomes `prepare commit`.
    var lowercasedWords: String {
        var text = ""
        for character in self {
            if character.isUppercase, !text.isEmpty { text.append(" ") }
            text.append(contentsOf: character.lowercased())
        }
        return text
    }
}
