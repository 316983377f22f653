/// Names, and prefixes with `*` at their end, as everywhere in Martlet.
public struct NamePatterns: Sendable, Equatable, CustomStringConvertible {
    private var patterns: [String]

    /// Patterns with commas between them; none if the text is empty.
    ///
    /// - Throws: `InvalidMirror` if a pattern is neither a name nor a prefix followed by `*`.
    public init(_ text: String) throws(InvalidMirror) {
        patterns = text.split(separator: ",").map(String.init)
        if let wrong = patterns.first(where: { $0.dropLast().contains("*") }) {
            throw InvalidMirror("'\(wrong)' is no pattern: give a name, or a prefix with * at its end")
        }
    }

    public var isEmpty: Bool { patterns.isEmpty }
    public var description: String { patterns.joined(separator: ",") }

    public func matches(_ name: String) -> Bool {
        patterns.contains { $0.hasSuffix("*") ? name.utf8.starts(with: $0.utf8.dropLast()) : $0 == name }
    }

    /// The patterns that have this prefix.
    func beginning(with prefix: String) -> NamePatterns {
        var some = self
        some.patterns.removeAll { !$0.hasPrefix(prefix) }
        return some
    }

    /// Whether a pattern without `*` has the name.
    func names(_ name: String) -> Bool { patterns.contains(name) }
}

/// An error in the settings of a mirror.
public struct InvalidMirror: Error, Sendable, Equatable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }
}
