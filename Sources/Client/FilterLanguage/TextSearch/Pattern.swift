import MartletRegularExpressions

/// A regular expression, with the texts that its matches have to contain.
///
/// A match of `^disp.*ed$` contains `disp`. Searching for these bytes is faster than RE2, and rules out most texts.
final class Pattern {
    /// Each literal is another pass over the text.
    private static let maximumLiterals = 8

    private let compiled: RegularExpression
    /// Each match has one of them. It is empty if the pattern requires no text.
    private let literals: [Needle]

    /// - Parameter memoryLimit: in bytes, for the compiled form and its caches.
    init(_ source: String, memoryLimit: Int) throws(RegularExpressionError) {
        compiled = try RegularExpression(source, memoryLimit: memoryLimit)
        guard let required = PatternLiterals(of: source), required.alternatives.count <= Self.maximumLiterals else {
            literals = []
            return
        }
        literals = required.alternatives.map {
            required.ignoresCase ? Needle(ignoringASCIICaseOf: $0) : Needle(bytes: $0)
        }
    }

    /// The work of `mayOccur` for each byte of a text.
    var literalCount: Int { literals.count }
    /// The most work of `occurs` for each byte of a text.
    var programSize: Int { compiled.programSize }

    /// False if the text cannot have a match.
    func mayOccur(in text: UnsafeRawBufferPointer) -> Bool {
        literals.isEmpty || literals.contains { $0.occurs(in: text) }
    }

    func occurs(in text: UnsafeRawBufferPointer) -> Bool { text.withMemoryRebound(to: UInt8.self, compiled.occurs) }
}
