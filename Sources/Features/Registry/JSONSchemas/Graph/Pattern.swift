import MartletRegularExpressions

/// The value of `pattern`, or a name in `patternProperties`.
struct Pattern {
    let source: [UInt8]
    /// Nil if RE2 cannot run the pattern.
    var expression: RegularExpression?
    /// The steps that each byte of a text takes at worst.
    var stepsPerByte = 0

    /// Whether the pattern matches a part of the text; nil if that cannot be known.
    func occurs(in text: UnsafeBufferPointer<UInt8>) -> Bool? { expression?.occurs(in: text) }
}
