import Testing

@testable import MartletYAML

struct YAMLTests {
    private func parse(_ text: String) throws(YAMLError) -> YAMLNode { try YAMLNode(parsing: Array(text.utf8)) }

    /// The tree in flow style, with `@` before the line of each key.
    private func outline(_ node: YAMLNode) -> String {
        switch node.content {
        case .null: "null"
        case .scalar(let text): "'\(text)'"
        case .sequence(let elements): "[\(elements.map(outline).joined(separator: ", "))]"
        case .mapping(let entries):
            "{\(entries.map { "\($0.key)@\($0.line): \(outline($0.value))" }.joined(separator: ", "))}"
        }
    }

    @Test(arguments: [
        ("", "null"),
        ("# only a comment\n", "null"),
        ("a: no\nb: 010\nc:\nd: 'null'\n", "{a@1: 'no', b@2: '010', c@3: null, d@4: 'null'}"),
        ("---\n- x\n- [y, ~]\n...\n", "['x', ['y', null]]"),
        ("{\n\t\"a\": [1, true, \"\\u00e9\\/\"]\n}", "{a@2: ['1', 'true', 'é/']}"),
        ("a: &x [1]\nb: *x\n", "{a@1: ['1'], b@2: ['1']}"),
        (
            "- &x {a: 1, b: 1}\n- &y {b: 2, c: 2}\n- {<<: [*x, *y], a: 3}\n",
            "[{a@1: '1', b@1: '1'}, {b@2: '2', c@2: '2'}, {a@3: '3', b@1: '1', c@2: '2'}]"
        ),
    ])
    func documentsAreRead(text: String, expected: String) throws {
        #expect(outline(try parse(text)) == expected)
    }

    @Test(arguments: [
        ("a: 1\nb: 2\na: 3\n", 3, "the key a is in line 1 already"),
        ("a: 1\n---\nb: 2\n", 2, "a second document"),
        ("a:\n  b: !!binary eA==\n", 2, "tags"),
        ("a: 1\n[b]: 2\n", 2, "a key must be text"),
        ("a: &x [*x]\n", 1, "no anchor"),
        ("a:\n  <<: 5\n", 2, "<< needs a mapping"),
        ("a: 1\nb: 'open\n", 3, "that begins in line 2"),
        ("a: 1\nb: \u{1}\n", 2, "control characters"),
    ])
    func errorsHaveTheirLine(text: String, line: Int, words: String) throws {
        let error = try #require(throws: YAMLError.self) { try parse(text) }
        #expect(error.line == line)
        #expect(error.reason.contains(words))
    }

    @Test func depthIsLimited() throws {
        func nested(_ depth: Int, around core: String = "") -> String {
            String(repeating: "[", count: depth) + core + String(repeating: "]", count: depth)
        }
        _ = try parse(nested(YAMLNode.maximumDepth))
        let throughAlias = "- &x \(nested(20))\n- \(nested(20, around: "*x"))\n"
        for text in [nested(YAMLNode.maximumDepth + 1), throughAlias] {
            let error = try #require(throws: YAMLError.self) { try parse(text) }
            #expect(error.reason.contains("nested deeper"))
        }
    }

    @Test func aliasesCountWithWhatTheyName() throws {
        var text = "- &a0 x\n"
        for level in 1...10 {
            text += "- &a\(level) [\(Array(repeating: "*a\(level - 1)", count: 10).joined(separator: ", "))]\n"
        }
        let error = try #require(throws: YAMLError.self) { try parse(text) }
        #expect(error == YAMLError(line: 8, "the aliases make the document too large"))
    }

    @Test func sizeIsLimited() {
        let text = [UInt8](repeating: UInt8(ascii: " "), count: YAMLNode.maximumBytes + 1)
        #expect(throws: YAMLError.self) { try YAMLNode(parsing: text) }
    }
}
