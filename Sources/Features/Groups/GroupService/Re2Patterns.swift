import MartletGroupCoordinator
import MartletRegularExpressions

/// The expressions by which members of consumer groups subscribe, read by RE2.
package struct Re2Patterns: TopicPatternCompiler {
    /// Bytes that an expression, and matching by it, may use.
    static let memory = 1 << 20

    package init() {}

    package func compile(_ expression: String) throws(TopicPatternError) -> any TopicPattern {
        do {
            return Re2Pattern(expression: try RegularExpression(expression, memoryLimit: Re2Patterns.memory))
        } catch {
            throw TopicPatternError(error.description)
        }
    }
}

private struct Re2Pattern: TopicPattern {
    let expression: RegularExpression

    func matches(_ topic: String) -> Bool { expression.matches(topic) }
}
