import MartletRegularExpressions
import MartletSASL

/// The part `s/PATTERN/REPLACEMENT/g` of a rule, which works as Java's `Matcher.replaceFirst` and `replaceAll` do.
struct Substitution: Sendable {
    private let pattern: RegularExpression
    private let replacement: ArraySlice<UInt8>
    private let isGlobal: Bool

    init(pattern: RegularExpression, replacement: ArraySlice<UInt8>, isGlobal: Bool) throws(SaslError) {
        guard !replacement.contains(Array("${".utf8)) else {
            throw SaslError("names a group: write its number, as in $1")
        }
        self.pattern = pattern
        self.replacement = replacement
        self.isGlobal = isGlobal
    }

    /// - Throws: if the pattern matches, and the replacement is malformed.
    func apply(to text: String) throws(SaslError) -> String {
        let bytes = Array(text.utf8)
        var result: ArraySlice<UInt8> = []
        var copiedUpTo = 0
        var searchFrom = 0
        while searchFrom <= bytes.count, let groups = pattern.firstMatch(in: text, from: searchFrom) {
            let match = groups[0]
            result += bytes[copiedUpTo..<match.lowerBound]
            result += try expandedReplacement(groups: groups.map { bytes[$0] })
            copiedUpTo = match.upperBound
            guard isGlobal else { break }
            searchFrom = match.upperBound
            // An empty match would be found again, so the search moves on by one character.
            if match.isEmpty {
                searchFrom += 1 + bytes.dropFirst(searchFrom + 1).prefix(while: UTF8.isContinuation).count
            }
        }
        result += bytes[copiedUpTo...]
        return result.text
    }

    /// A backslash takes the next byte as it is. `$` takes as many digits as give the number of a group.
    private func expandedReplacement(groups: [ArraySlice<UInt8>]) throws(SaslError) -> ArraySlice<UInt8> {
        let malformed = SaslError(
            "the replacement \(replacement.text) of a rule is malformed, or names a missing group")
        var result: ArraySlice<UInt8> = []
        var rest = replacement
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "\\"):
                guard let escaped = rest.popFirst() else { throw malformed }
                result.append(escaped)
            case UInt8(ascii: "$"):
                var group: Int?
                while let digit = Int(rest.prefix(1).text), (group ?? 0) * 10 + digit < groups.count {
                    group = (group ?? 0) * 10 + digit
                    rest.removeFirst()
                }
                guard let group else { throw malformed }
                result += groups[group]
            default: result.append(byte)
            }
        }
        return result
    }
}
