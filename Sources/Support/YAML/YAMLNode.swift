/// A value of a YAML document.
package struct YAMLNode: Equatable, Sendable {
    package enum Content: Equatable, Sendable {
        /// Nothing, `~` or `null`, without quotes.
        case null
        case scalar(String)
        case sequence([YAMLNode])
        /// No key occurs twice.
        case mapping([Entry])
    }

    package struct Entry: Equatable, Sendable {
        package let key: String
        /// The line of the key.
        package let line: Int
        package let value: YAMLNode
    }

    /// The limit for the text of a document. With its aliases expanded it may be twice as large.
    package static let maximumBytes = 4 << 20
    /// The limit for sequences and mappings inside each other.
    package static let maximumDepth = 32

    package let content: Content
    /// Where the value begins, counted from 1.
    package let line: Int
}

/// What is wrong with a YAML document, or with what it says.
package struct YAMLError: Error, Equatable, CustomStringConvertible {
    /// Counted from 1.
    package let line: Int
    package let reason: String

    package init(line: Int, _ reason: String) {
        self.line = line
        self.reason = reason
    }

    package var description: String { "line \(line): \(reason)" }
}
