/// `${PROVIDER:KEY}` or `${PROVIDER:PATH:KEY}` in a value (KIP-297, KIP-421).
public struct Placeholder: Equatable, Sendable {
    package let provider: String
    /// Empty if there is none.
    package let path: String
    package let key: String
    /// Where it stands in the value.
    package let range: Range<String.Index>

    /// Whether a value has a placeholder.
    public static func occurs(in text: String) -> Bool { !all(in: text).isEmpty }

    package static func all(in text: String) -> [Placeholder] {
        braces(in: text).compactMap { content, range in
            let parts = content.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false).map { String($0) }
            guard parts.count > 1 else { return nil }
            return Placeholder(
                provider: parts[0], path: parts.count == 3 ? parts[1] : "", key: parts[parts.count - 1], range: range)
        }
    }

    /// Whether a value has a shell's `${NAME}`, which no provider replaces.
    package static func hasShellVariable(_ text: String) -> Bool {
        braces(in: text).contains { content, _ in
            !content.isEmpty && content.allSatisfy { $0 == "_" || $0.properties.isAlphabetic || "0"..."9" ~= $0 }
        }
    }

    /// Each `${…}`, with what stands between the braces.
    private static func braces(in text: String) -> [(Substring.UnicodeScalarView, Range<String.Index>)] {
        var found: [(Substring.UnicodeScalarView, Range<String.Index>)] = []
        var rest = text[...].unicodeScalars
        while let start = rest.firstIndex(of: "$") {
            rest = rest[start...].dropFirst()
            guard rest.first == "{" else { continue }
            guard let end = rest.firstIndex(of: "}") else { break }
            found.append((rest[..<end].dropFirst(), start..<rest.index(after: end)))
            rest = rest[end...]
        }
        return found
    }
}
