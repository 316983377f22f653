import Testing

/// The reader of Swift files must itself be right, or the other tests say nothing.
struct SwiftFileTests {
    @Test func commentsAndStringsAreNotCode() {
        let file = SwiftFile(
            path: "Sources/A/B.swift",
            text: ##"""
                /* outer /* inner */ import No */ import Yes
                let text = "import No \(call("}") + other) // no comment" // TODO in a comment
                let raw = #"quote " inside \(no) \#(yes)"#
                """##)
        #expect(file.imports.map(\.module) == ["Yes"])
        #expect(file.uses(of: ["call", "other", "yes", "no", "No"]).map(\.word) == ["call", "other", "yes"])
        #expect(file.comments.contains("TODO in a comment"))
        #expect(!file.comments.contains("no comment"))
    }

    @Test(arguments: [
        "(a, b) = (1, 2)", "let (a, b) = try (f(), g())", "if c { (a.x, b[0]) = (\n1, f(2, 3)\n) }",
        "case .one: (a, b) = (b, 2)", "var (a, b): (Int, Int) = (1, 2)",
    ])
    func tupleAssignmentsAreFound(text: String) {
        #expect(SwiftFile(path: "Sources/A/B.swift", text: text).tupleAssignments == [1])
    }

    @Test(arguments: [
        "(a, b) = (b, a)", "let (a, b) = try f(1, 2)", "var pair: (Int, Int) = (1, 2)", "(a, b) == (1, 2)",
    ])
    func otherTuplesAreAllowed(text: String) {
        #expect(SwiftFile(path: "Sources/A/B.swift", text: text).tupleAssignments.isEmpty)
    }

    @Test func importsOfEveryForm() {
        let file = SwiftFile(
            path: "Sources/A/B.swift",
            text: """
                @testable import One
                public import Two
                import struct Three.Four
                """)
        #expect(file.imports.map(\.module) == ["One", "Two", "Three"])
        #expect(file.imports.map(\.line) == [1, 2, 3])
    }

    @Test func membersAndDeclarationsAreNotUses() {
        let file = SwiftFile(
            path: "Sources/A/B.swift",
            text: """
                func read(write: Int) { file.read(); read(write: 1) }
                """)
        #expect(file.uses(of: ["read", "write"]).map(\.word) == ["read"])
    }

    @Test func forcedTriesAreSeen() {
        let file = SwiftFile(path: "Sources/A/B.swift", text: "try! a()\nif try !b() { try? c() }\n")
        #expect(file.forcedTries == [1])
    }
}
