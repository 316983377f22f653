import Testing

/// Declarations in `Sources` are used.
struct DeclarationTests {
    /// A name that occurs only once in the repository is declared and never used. Names are compared as words, so this misses
    /// dead code that shares its name with something else.
    @Test func everyNameIsUsed() {
        var counts: [String: Int] = [:]
        for file in Repository.swiftFiles + Repository.readSwiftFiles(in: "Fuzz") {
            for token in file.tokens { counts[token.text, default: 0] += 1 }
        }
        let keywords: Set = ["func", "var", "let", "struct", "class", "enum", "protocol", "typealias"]
        for file in Repository.sources
        where !file.isGenerated && Exceptions.reason(for: file, in: Exceptions.unusedDeclarations) == nil {
            for (keyword, name) in zip(file.tokens, file.tokens.dropFirst())
            where keywords.contains(keyword.text) && counts[name.text] == 1 {
                if Exceptions.calledByTheLanguage.contains(name.text) { continue }
                Issue.record("\(file):\(name.line) \(name.text) is never used")
            }
        }
    }
}
