import MartletFilterLanguage
import MartletTextFormats

/// `FIELD=VALUE` for JSON, as in `user.id=7` and `items[0].sku=A7`.
///
/// A path goes through all elements of an array unless it has an index there. It also finds names that contain dots.
/// The value equals a string with that content, and a number,
/// `true`, `false` or `null` that is written so. Numbers with a fraction or an exponent are compared by value.
///
/// It is a class, because a search passes it on for each record, and a struct's three arrays would each be retained.
package final class FieldCondition: Sendable {
    private let path: [UInt8]
    /// The last name of the path, which a text with the field has to contain.
    private let lastName: Needle
    private let value: Needle
    private let number: Double?
    private let isInteger: Bool

    /// nil unless the text has a well-formed path and `=`. The syntax of other languages, as in `a != 1`, `a==1`, `$.a=1` and
    /// `a[*]=1`, would find nothing.
    package init?(_ text: String) {
        let parts = text.utf8.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let last = parts[0].last, !" !<>~".utf8.contains(last),
            parts[1].first != UInt8(ascii: "="), !text.hasPrefix("$."), !text.hasPrefix("$["),
            Array(parts[0]).withUnsafeBytes(Self.isWellFormed)
        else { return nil }
        path = Array(parts[0])
        let names = path.split(whereSeparator: ".[]".utf8.contains)
        lastName = Needle(bytes: Array(names.last { Int(String(decoding: $0, as: UTF8.self)) == nil } ?? []))
        value = Needle(bytes: Array(parts[1]))
        number = if case .number(let digits)? = try? JSON(value.bytes) { Double(digits) } else { nil }
        isInteger = !value.bytes.contains(where: ".eE".utf8.contains)
    }

    /// Whether the path consists of names with dots between them, each perhaps with indexes. It may begin with an index.
    private static func isWellFormed(path: UnsafeRawBufferPointer) -> Bool {
        path.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).allSatisfy { segment in
            let name = segment.prefix { !"[]".utf8.contains($0) }
            var rest = UnsafeRawBufferPointer(rebasing: segment.dropFirst(name.count))
            let beginsPathWithIndex = segment.startIndex == 0 && !rest.isEmpty
            while let step = leadingIndex(of: rest) { rest = step.rest }
            return rest.isEmpty && (!name.isEmpty || beginsPathWithIndex)
        }
    }

    /// Splits `[N]` off the start of a path; nil if it does not begin so.
    private static func leadingIndex(of path: UnsafeRawBufferPointer) -> (index: Int, rest: UnsafeRawBufferPointer)? {
        guard path.first == UInt8(ascii: "["), let number = decimalNumber(in: path, at: 1),
            path[number.end...].first == UInt8(ascii: "]"), let rest = remainder(of: path, afterCount: number.end + 1)
        else { return nil }
        return (number.value, rest)
    }

    /// Parses the digits that begin at `start`; nil if there are none, or too many for an `Int`.
    private static func decimalNumber(in path: UnsafeRawBufferPointer, at start: Int) -> (value: Int, end: Int)? {
        let digits = path[start...].prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        guard !digits.isEmpty, let value = Int(String(decoding: digits, as: UTF8.self)) else { return nil }
        return (value, digits.endIndex)
    }

    /// The steps after the first `count` bytes; nil if no step ends there.
    private static func remainder(of path: UnsafeRawBufferPointer, afterCount count: Int) -> UnsafeRawBufferPointer? {
        let rest = path.dropFirst(count)
        if rest.isEmpty || rest.first == UInt8(ascii: "[") { return UnsafeRawBufferPointer(rebasing: rest) }
        return rest.first == UInt8(ascii: ".") ? UnsafeRawBufferPointer(rebasing: rest.dropFirst()) : nil
    }

    /// False if the text cannot meet the condition. Much faster than `isMet`.
    func mayBeMet(by text: UnsafeRawBufferPointer) -> Bool {
        value.occurs(in: text) || text.hasBackslash || number != nil && (!isInteger || text.mayHaveExponent)
    }

    /// False if the text cannot have the field. Much faster than `isPresent`.
    func mayBePresent(in text: UnsafeRawBufferPointer) -> Bool { lastName.occurs(in: text) || text.hasBackslash }

    /// The path, as it was given.
    var field: String { String(decoding: path, as: UTF8.self) }

    func isMet(by json: TokenizedJSON) -> Bool {
        path.withUnsafeBytes { isMet(.equality, at: 0, of: json, path: $0) }
    }

    /// Whether the text has the field, with any value.
    func isPresent(in json: TokenizedJSON) -> Bool {
        path.withUnsafeBytes { isMet(.presence, at: 0, of: json, path: $0) }
    }

    private enum Goal { case presence, equality }

    private func isMet(_ goal: Goal, at index: Int, of json: TokenizedJSON, path: UnsafeRawBufferPointer) -> Bool {
        if goal == .presence, path.isEmpty { return true }
        let token = json.tokens[index]
        guard token.kind == .array || token.kind == .object else {
            return path.isEmpty && equals(json.text(at: index), token.kind)
        }
        if token.kind == .array {
            if let step = Self.leadingIndex(of: path) {
                return isMet(goal, byElement: step.index, ofArrayAt: index, in: json, path: step.rest)
            }
            // In `items.0.sku` the number may be an index, or the name of a field of each element.
            if let step = Self.leadingNumber(of: path),
                isMet(goal, byElement: step.index, ofArrayAt: index, in: json, path: step.rest)
            {
                return true
            }
        }
        var child = index + 1
        while child < token.next {
            let rest = token.kind == .array ? path : remainder(of: path, after: json.text(at: child))
            if token.kind == .object { child += 1 }
            if let rest, isMet(goal, at: child, of: json, path: rest) { return true }
            child = Int(json.tokens[child].next)
        }
        return false
    }

    private func isMet(
        _ goal: Goal, byElement element: Int, ofArrayAt index: Int, in json: TokenizedJSON, path: UnsafeRawBufferPointer
    ) -> Bool {
        guard element < json.tokens[index].count else { return false }
        var child = index + 1
        for _ in 0..<element { child = Int(json.tokens[child].next) }
        return isMet(goal, at: child, of: json, path: path)
    }

    /// Splits a step that has only digits off the start of a path; nil if it does not begin so.
    private static func leadingNumber(of path: UnsafeRawBufferPointer) -> (index: Int, rest: UnsafeRawBufferPointer)? {
        guard let number = decimalNumber(in: path, at: 0), let rest = remainder(of: path, afterCount: number.end)
        else { return nil }
        return (number.value, rest)
    }

    private func remainder(of path: UnsafeRawBufferPointer, after name: UnsafeRawBufferPointer)
        -> UnsafeRawBufferPointer?
    {
        guard !name.isEmpty, path.starts(with: name) else { return nil }
        return Self.remainder(of: path, afterCount: name.count)
    }

    private func equals(_ text: UnsafeRawBufferPointer, _ kind: JSONToken.Kind) -> Bool {
        if value.equals(text) { return true }
        // Two ids of 64 bits may be the same `Double`.
        guard let number, kind == .number || kind == .integer && !isInteger else { return false }
        return Double(String(decoding: text, as: UTF8.self)) == number
    }
}
