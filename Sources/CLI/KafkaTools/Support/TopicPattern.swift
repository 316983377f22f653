import MartletKafkaToolSyntax

/// A regular expression for the whole name of a topic.
///
/// Kafka's tools take Java's syntax, and scripts use its lookahead, as in `(?!__).*`. RE2 has none, so this is Swift's `Regex`.
/// It backtracks, which is harmless in a tool: the pattern is the user's own.
struct TopicPattern {
    private let regex: Regex<AnyRegexOutput>

    init(_ text: String) throws(ToolError) {
        // For Java the hyphen in `[\w-.]` stands for itself. Swift would refuse it as an invalid range.
        let escaped = text.replacing(#"\w-"#, with: #"\w\-"#).replacing(#"\d-"#, with: #"\d\-"#)
        do { regex = try Regex(escaped) } catch { throw ToolError("\(text) is an invalid regex.") }
    }

    /// Reads the `--topic` of `kafka-topics`. Commas separate alternatives. Spaces and surrounding quotes are dropped.
    init(list text: String) throws(ToolError) {
        let quotes: Set<Character> = ["\"", "'"]
        var pattern = text.filter { !$0.isWhitespace }.replacing(",", with: "|").drop(while: quotes.contains)
        while let last = pattern.last, quotes.contains(last) { pattern.removeLast() }
        try self.init(String(pattern))
    }

    func matches(_ name: String) -> Bool { name.wholeMatch(of: regex) != nil }
}
