import MartletRegularExpressions
public import MartletTLS

/// The rules of `ssl.principal.mapping.rules` (KIP-371), which make a user's name of a distinguished name:
/// `RULE:pattern/replacement/` with `L` or `U` behind it for lower or upper case, and `DEFAULT`, separated by commas.
public struct PrincipalMapping: Sendable {
    private enum Rule {
        case unchanged
        case replace(RegularExpression, with: Substring, letterCase: Character?)
    }

    private var rules: [Rule] = []

    /// - Throws: if a rule is malformed.
    public init(_ text: String) throws(TLSError) {
        var rest = text[...]
        while true {
            rest = rest.drop { $0 == "," || $0.isWhitespace }
            if rest.isEmpty { return }
            do { rules.append(try PrincipalMapping.parseRule(from: &rest)) } catch {
                throw TLSError("ssl.principal.mapping.rules: rule \(rules.count + 1) \(error)")
            }
        }
    }

    /// The result of the first rule whose pattern matches the whole name; nil if there is none.
    public func user(for name: String) -> String? {
        for rule in rules {
            guard case .replace(let pattern, let replacement, let letterCase) = rule else { return name }
            guard let groups = pattern.groups(matching: name) else { continue }
            let user = PrincipalMapping.fill(replacement, with: groups)
            return letterCase == "L" ? user.lowercased() : letterCase == "U" ? user.uppercased() : user
        }
        return nil
    }

    private static func parseRule(from rest: inout Substring) throws(TLSError) -> Rule {
        let malformed = TLSError("is neither DEFAULT nor RULE:pattern/replacement/, with L, U or nothing behind it")
        guard rest.hasPrefix("RULE:") else {
            guard parseWord(from: &rest) == "DEFAULT" else { throw malformed }
            return .unchanged
        }
        rest = rest.dropFirst("RULE:".count)
        guard let pattern = parsePart(from: &rest), let replacement = parsePart(from: &rest) else { throw malformed }
        let letterCase = parseWord(from: &rest)
        guard ["", "L", "U"].contains(letterCase) else { throw malformed }
        guard !replacement.contains("${") else { throw TLSError("names a group: write its number, as in $1") }
        do {
            let expression = try RegularExpression(String(pattern), memoryLimit: 1 << 20, captures: true)
            return .replace(expression, with: replacement, letterCase: letterCase.first)
        } catch {
            throw TLSError("has a pattern that is not in RE2's syntax: \(error)")
        }
    }

    private static func parseWord(from rest: inout Substring) -> Substring {
        let word = rest.prefix { $0 != "," && !$0.isWhitespace }
        rest = rest[word.endIndex...]
        return word
    }

    /// Consumes everything up to the next slash that has no backslash.
    private static func parsePart(from rest: inout Substring) -> Substring? {
        let start = rest
        while let character = rest.first {
            let end = rest.startIndex
            rest = rest.dropFirst(character == "\\" ? 2 : 1)
            if character == "/" { return start[..<end] }
        }
        return nil
    }

    /// As in Kafka, `$` takes as many digits as give the number of a group, and stands for itself if none do.
    private static func fill(_ replacement: Substring, with groups: [String]) -> String {
        var result = ""
        var rest = replacement
        while let character = rest.popFirst() {
            var group: Int?
            while character == "$", let digit = Int(rest.prefix(1)), (group ?? 0) * 10 + digit < groups.count {
                group = (group ?? 0) * 10 + digit
                rest.removeFirst()
            }
            if let group {
                result += groups[group]
            } else {
                result.append(character == "\\" ? rest.popFirst() ?? character : character)
            }
        }
        return result
    }
}
