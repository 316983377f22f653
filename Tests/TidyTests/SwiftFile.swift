import Foundation

/// A Swift file of this package and what can be read off its tokens.
struct SwiftFile: CustomStringConvertible {
    /// From the package's folder, as in `Sources/Support/Bytes/UUID.swift`.
    let path: String
    /// The target of a file in `Sources`; empty for other files.
    let module: String
    let tokens: [Token]
    let comments: String

    struct Token {
        let text: String
        let line: Int
        let startsLine: Bool
        /// No space before it.
        let isAttached: Bool
    }

    init(path: String, text: String) {
        self.path = path
        module = Repository.modules.first { path.hasPrefix("\($0.value)/") }?.key ?? ""
        let source = SourceText(text)
        tokens = SwiftFile.tokens(in: source.code)
        comments = String(decoding: source.comments, as: UTF8.self)
    }

    var description: String { path }
    var isSource: Bool { path.hasPrefix("Sources/") }
    var isGenerated: Bool { path.contains("/Generated/") }

    /// The modules named by the file's import lines.
    var imports: [(module: String, line: Int)] {
        tokens.indices.compactMap { index in
            guard tokens[index].text == "import", index + 1 < tokens.count else { return nil }
            let kinds: Set = ["struct", "class", "enum", "protocol", "func", "let", "var", "typealias"]
            let named = kinds.contains(tokens[index + 1].text) ? index + 2 : index + 1
            return named < tokens.count ? (tokens[named].text, tokens[index].line) : nil
        }
    }

    /// The lines on which public functions and initializers begin that are declared with `throws`.
    var publicThrowingFunctions: [Int] {
        tokens.indices.compactMap { index in
            guard ["func", "init"].contains(tokens[index].text),
                tokens[..<index].reversed().prefix(while: { $0.line == tokens[index].line })
                    .contains(where: { $0.text == "public" }),
                let body = bodyOfDeclaration(at: index)
            else { return nil }
            var depth = 0
            for token in tokens[index..<body] {
                if token.text == "(" { depth += 1 }
                if token.text == ")" { depth -= 1 }
                if token.text == "throws", depth == 0 { return tokens[index].line }
            }
            return nil
        }
    }

    /// The lines on which one of the words stands by itself, not as somebody's member nor as what is being declared.
    func uses(of words: Set<String>) -> [(word: String, line: Int)] {
        tokens.indices.compactMap { index in
            guard words.contains(tokens[index].text) else { return nil }
            let previous = index > 0 ? tokens[index - 1].text : ""
            let next = index + 1 < tokens.count ? tokens[index + 1].text : ""
            let isLabel = next == ":" && ["(", ","].contains(previous)
            if isLabel || [".", "func", "let", "var", "case"].contains(previous) { return nil }
            return (tokens[index].text, tokens[index].line)
        }
    }

    /// The lines with a `try!`; in `try !condition` the mark belongs to what follows.
    var forcedTries: [Int] {
        tokens.indices.dropFirst().compactMap { index in
            let isForced = tokens[index].text == "!" && tokens[index].isAttached && tokens[index - 1].text == "try"
            return isForced ? tokens[index].line : nil
        }
    }

    /// The lines on which these tokens follow one another.
    func lines(with sequence: [String]) -> [Int] {
        guard tokens.count >= sequence.count else { return [] }
        return (0...(tokens.count - sequence.count)).compactMap { start in
            for (offset, word) in sequence.enumerated() where tokens[start + offset].text != word { return nil }
            return tokens[start].line
        }
    }

    /// Words, and every other character that is not a space by itself.
    private static func tokens(in code: [UInt8]) -> [Token] {
        var tokens: [Token] = []
        var line = 1
        var startsLine = true
        var position = 0
        while position < code.count {
            if code[position] == .newline {
                line += 1
                startsLine = true
            }
            if code[position] <= .space {
                position += 1
                continue
            }
            let start = position
            let isAttached = start > 0 && code[start - 1] > .space
            repeat { position += 1 } while position < code.count && isWord(code[start]) && isWord(code[position])
            let text = String(decoding: code[start..<position], as: UTF8.self)
            tokens.append(Token(text: text, line: line, startsLine: startsLine, isAttached: isAttached))
            startsLine = false
        }
        return tokens
    }

    private static func isWord(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"), 0x80...:
            true
        default: false
        }
    }
}

// MARK: - Braces

extension SwiftFile {
    private func bodyOfDeclaration(at index: Int) -> Int? {
        let previous = index > 0 ? tokens[index - 1].text : ""
        guard previous != ".", index + 1 < tokens.count else { return nil }
        switch tokens[index].text {
        case "func":
            return bodyOfFunction(after: index + 1)
        case "init" where ["(", "?", "!", "<"].contains(tokens[index + 1].text):
            return bodyOfFunction(after: index + 1)
        default:
            return nil
        }
    }

    /// A protocol's requirement has no body: the next declaration or the end of the protocol comes first.
    private func bodyOfFunction(after start: Int) -> Int? {
        let next: Set = [
            "func", "var", "let", "init", "subscript", "case", "static", "mutating", "nonmutating", "associatedtype",
            "typealias", "public", "private", "internal", "fileprivate", "package", "struct", "class", "enum",
            "extension",
            "protocol", "@", "#", "}",
        ]
        var depth = 0
        for index in start..<tokens.count {
            switch tokens[index].text {
            case "(", "[": depth += 1
            case ")", "]": depth -= 1
            case "{" where depth == 0: return index
            case let text where depth == 0 && (tokens[index].startsLine || text == "}") && next.contains(text):
                return nil
            default: break
            }
        }
        return nil
    }
}

// MARK: - Tuples

extension SwiftFile {
    /// The lines on which one statement sets several variables from a list of values, and does not just swap them.
    var tupleAssignments: [Int] {
        tokens.indices.compactMap { start in
            guard tokens[start].text == "(", !tokens[start].isAttached, !isTypeOfOneName(at: start),
                let targets = tuple(at: start)
            else { return nil }
            let following = tokens[targets.end...].prefix(2).map(\.text)
            guard following.first == "=" else { return nil }
            let valuesStart = targets.end + (following.last == "try" ? 2 : 1)
            guard let values = tuple(at: valuesStart) else { return nil }
            let isSwap = targets.elements.sorted() == values.elements.sorted()
            return isSwap ? nil : tokens[start].line
        }
    }

    /// Whether the token follows `name:` in a declaration.
    private func isTypeOfOneName(at index: Int) -> Bool {
        guard index >= 2, tokens[index - 1].text == ":", tokens[index - 2].text != ")" else { return false }
        let firstWord = tokens[..<index].last(where: \.startsLine)?.text
        return firstWord != "case" && firstWord != "default"
    }

    /// The elements in the parentheses that open at `start`, and the index after them; nil unless there are several.
    private func tuple(at start: Int) -> (elements: [String], end: Int)? {
        guard start < tokens.count, tokens[start].text == "(" else { return nil }
        var elements = [""]
        var depth = 0
        for index in (start + 1)..<tokens.count {
            let text = tokens[index].text
            if ["(", "[", "{"].contains(text) { depth += 1 }
            if [")", "]", "}"].contains(text) { depth -= 1 }
            if depth < 0 { return elements.count > 1 ? (elements, index + 1) : nil }
            if depth == 0, text == "," {
                elements.append("")
            } else {
                elements[elements.count - 1] += text
            }
        }
        return nil
    }
}
