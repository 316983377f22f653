import Testing

/// Declarations in `Sources` are used and documented.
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

    @Test func publicFunctionsSayWhenTheyThrow() {
        for file in Repository.sources {
            if file.isGenerated || Exceptions.reason(for: file, in: Exceptions.undocumentedErrors) != nil { continue }
            let lines = Repository.text(of: file.path).split(separator: "\n", omittingEmptySubsequences: false)
            for line in file.publicThrowingFunctions {
                let above = lines[..<(line - 1)].reversed().lazy.map { $0.drop { $0 == " " } }
                let isDocumented = above.prefix { $0.hasPrefix("///") || $0.hasPrefix("@") && !$0.contains("func ") }
                    .contains { $0.hasPrefix("/// - Throws:") }
                if !isDocumented { Issue.record("\(file):\(line) needs a `- Throws:` line") }
            }
        }
    }

    @Test func throwingFunctionsAreFound() {
        let text = """
            public static func a(_ b: Int) throws(E) {}
            public func c(_ body: () throws -> Void) {}
            func d() throws {}
            public init?(
                e: Int
            ) throws {}
            """
        #expect(SwiftFile(path: "A.swift", text: text).publicThrowingFunctions == [1, 4])
    }
}
