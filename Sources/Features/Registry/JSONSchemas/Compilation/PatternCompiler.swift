import MartletRegularExpressions
import MartletSchemaCore

/// Compiles the patterns of one schema, each text once, within one limit of memory.
final class PatternCompiler {
    private static let totalMemory = 64 << 20
    /// RE2 does not tell what an expression needs, so a pattern gets the first of these limits that is enough.
    private static let memoryLimits = [32 << 10, 256 << 10, 4 << 20]
    /// RE2's limit leaves out the syntax tree. These are its bytes for each byte of text and for each `\p{…}`.
    private static let treeMemoryPerByte = 64
    private static let treeMemoryPerProperty = 8 << 10

    private var remainingMemory = PatternCompiler.totalMemory
    private var compiled: [[UInt8]: Pattern] = [:]

    var usedMemory: Int { Self.totalMemory - remainingMemory }

    func compile(_ source: [UInt8], at location: Location) throws(SchemaError) -> Pattern {
        if let known = compiled[source] { return known }
        let translation = PatternTranslation(String(decoding: source, as: UTF8.self))
        var pattern = Pattern(source: source)
        if let expression = try expression(translation, at: location), !translation.needsBacktracking {
            pattern.expression = expression
            pattern.stepsPerByte = translation.positionCount
        }
        compiled[source] = pattern
        return pattern
    }

    private func expression(_ translation: PatternTranslation, at location: Location) throws(SchemaError)
        -> RegularExpression?
    {
        guard translation.positionCount <= PatternTranslation.maximumPositions else { return nil }
        let tree =
            translation.text.utf8.count * Self.treeMemoryPerByte + translation.propertyCount
            * Self.treeMemoryPerProperty
        for limit in Self.memoryLimits {
            // To bound the time as well, failed attempts count, and so does the square that compiling may take.
            remainingMemory -= limit + tree + translation.positionCount * translation.positionCount / 4
            guard remainingMemory >= 0 else {
                throw location.error(
                    "brings the schema's patterns to more than \(Self.totalMemory >> 20) MiB of memory")
            }
            do { return try RegularExpression(translation.text, memoryLimit: limit) } catch {
                switch error {
                case .tooLarge: continue
                // These are valid in ECMA-262 or in Java, whose dialect Confluent takes: a{1001}, a++, \h, \p{Emoji}.
                case .invalidRepeatCount, .nestedRepeat, .invalidEscape, .unsupportedPerlSyntax: return nil
                case .invalidCharacterRange where translation.propertyCount > 0: return nil
                default: throw location.error("is not a regular expression: \(error)")
                }
            }
        }
        return nil
    }
}
