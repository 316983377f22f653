import MartletClocks

/// A condition on a record, in a subset of the Common Expression Language (CEL).
///
/// An example is `value.total > 500 && value.status.matches("^fail")`. `FilterEvaluator` applies it to records.
package struct FilterExpression {
    /// The longest expression, in bytes of UTF-8.
    package static let maximumBytes = 4_096

    /// The expression as it was written.
    package let text: String
    /// Whether the expression looks at the record's timestamp.
    package let usesTimestamp: Bool
    /// Whether the expression looks at the key, which then has to be decoded.
    package let usesKey: Bool
    /// Whether the expression looks at the value, which then has to be decoded.
    package let usesValue: Bool
    /// Whether the expression has a `has()`.
    let testsPresence: Bool
    let root: Expression
    /// The fields that the expression names, in the order of their first mention.
    let fields: [NamedField]
    /// Owns the bytes of the string literals, to which `root` points.
    let literals: ByteArena

    /// Parses an expression.
    ///
    /// - Parameter now: the value of `now`.
    /// - Throws: if the text is malformed, too long or too deep, or has an invalid regular expression.
    package init(_ text: String, now: WallTime) throws(FilterError) {
        guard text.utf8.count <= Self.maximumBytes else {
            throw FilterError("the filter is longer than \(Self.maximumBytes) bytes", at: 0..<0)
        }
        var parser = Parser(tokens: try Lexer.tokens(of: text), now: now)
        root = try parser.parseWhole()
        self.text = text
        fields = parser.fields.map(NamedField.path)
        literals = parser.literals
        testsPresence = parser.testsPresence
        usesTimestamp = parser.usedVariables.contains(.timestamp) || parser.usedVariables.contains(.timestampMs)
        usesKey = parser.usedVariables.contains(.key) || parser.usedVariables.contains(.keyAsText)
        usesValue = parser.usedVariables.contains(.value) || parser.usedVariables.contains(.valueAsText)
    }

    /// Makes the filter for which some conditions are the short form. A record has to meet all of them.
    ///
    /// Returns nil if there are none.
    package init?(allOf conditions: [FieldCondition]) {
        guard !conditions.isEmpty else { return nil }
        root = .and(conditions.map(Expression.fieldEquals))
        text = conditions.map(\.description).joined(separator: " && ")
        fields = conditions.map(NamedField.ofCondition)
        literals = ByteArena()
        testsPresence = false
        usesTimestamp = false
        usesKey = false
        usesValue = true
    }
}
