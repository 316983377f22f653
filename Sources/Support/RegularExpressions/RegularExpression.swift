import CMartletRe2

/// A compiled expression in RE2's syntax. It never changes, and RE2 lets any number of threads use it at a time.
public final class RegularExpression: @unchecked Sendable {
    private let compiled: OpaquePointer

    /// - Parameters:
    ///   - memoryLimit: the bytes that the compiled expression and its caches for matching may use.
    ///   - captures: whether parentheses make groups for `groups(matching:)`.
    /// - Throws: if the expression is invalid or needs more memory than the limit.
    public init(_ expression: String, memoryLimit: Int, captures: Bool = false) throws(RegularExpressionError) {
        var problem = MARTLET_RE2_NONE
        guard
            let compiled = martlet_re2_compile(
                expression, expression.utf8.count, Int64(memoryLimit), captures, &problem)
        else {
            throw RegularExpressionError(problem)
        }
        self.compiled = compiled
    }

    deinit { martlet_re2_free(compiled) }

    /// The most steps that matching takes for each byte of a text.
    public var programSize: Int { Int(martlet_re2_program_size(compiled)) }

    /// Whether the expression matches the whole text.
    public func matches(_ text: String) -> Bool { martlet_re2_matches(compiled, text, text.utf8.count) }

    /// The whole text, then what each group has matched; nil unless the expression matches the whole text.
    public func groups(matching text: String) -> [String]? {
        var ranges = Array(repeating: martlet_re2_range(), count: Int(martlet_re2_group_count(compiled)))
        guard martlet_re2_groups(compiled, text, text.utf8.count, &ranges) else { return nil }
        return ranges.map { String(decoding: text.utf8.dropFirst($0.start).prefix($0.length), as: UTF8.self) }
    }

    /// Finds the first match that begins at or after an offset.
    ///
    /// - Parameter start: in bytes of UTF-8, at most the length of the text.
    /// - Returns: the bytes of the match, then those of each group; an empty range for a group that took no part.
    public func firstMatch(in text: String, from start: Int) -> [Range<Int>]? {
        var ranges = Array(repeating: martlet_re2_range(), count: Int(martlet_re2_group_count(compiled)))
        guard martlet_re2_find(compiled, text, text.utf8.count, start, &ranges) else { return nil }
        return ranges.map { $0.start..<$0.start + $0.length }
    }

    /// Whether the expression matches any part of a text in UTF-8.
    public func occurs(in text: UnsafeBufferPointer<UInt8>) -> Bool {
        text.withMemoryRebound(to: CChar.self) { martlet_re2_occurs(compiled, $0.baseAddress, $0.count) }
    }
}
