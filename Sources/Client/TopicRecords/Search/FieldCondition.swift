import TextFormats

/// `FIELD=VALUE` for JSON, as in `user.id=7`.
///
/// A path goes through arrays, and also finds names that contain dots. The value equals a string with that content, and a number,
/// `true`, `false` or `null` that is written so. Numbers with a fraction or an exponent are compared by value.
package struct FieldCondition {
    private let path: [UInt8]
    private let value: Needle
    private let number: Double?
    private let isInteger: Bool

    /// nil unless the text has a field and `=`. The syntax of other languages, as in `a != 1`, `a==1` and `$.a=1`, would find nothing.
    package init?(_ text: String) {
        let parts = text.utf8.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let last = parts[0].last, !" !<>~".utf8.contains(last),
            parts[1].first != UInt8(ascii: "="), !text.hasPrefix("."), !text.hasPrefix("$.")
        else { return nil }
        (path, value) = (Array(parts[0]), Needle(bytes: Array(parts[1])))
        number = if case .number(let digits)? = try? JSON(value.bytes) { Double(digits) } else { nil }
        isInteger = !value.bytes.contains(where: ".eE".utf8.contains)
    }

    /// False if the text cannot meet the condition. Much faster than `isMet`.
    func mayBeMet(by text: UnsafeRawBufferPointer) -> Bool {
        value.occurs(in: text) || text.hasBackslash || number != nil && (!isInteger || text.mayHaveExponent)
    }

    func isMet(by json: TokenizedJSON) -> Bool { path.withUnsafeBytes { isMet(at: 0, of: json, path: $0) } }

    private func isMet(at index: Int, of json: TokenizedJSON, path: UnsafeRawBufferPointer) -> Bool {
        let token = json.tokens[index]
        guard token.kind == .array || token.kind == .object else {
            return path.isEmpty && equals(json.text(at: index), token.kind)
        }
        var child = index + 1
        while child < token.next {
            let rest = token.kind == .array ? path : remainder(of: path, after: json.text(at: child))
            if token.kind == .object { child += 1 }
            if let rest, isMet(at: child, of: json, path: rest) { return true }
            child = Int(json.tokens[child].next)
        }
        return false
    }

    private func remainder(of path: UnsafeRawBufferPointer, after name: UnsafeRawBufferPointer)
        -> UnsafeRawBufferPointer?
    {
        guard !path.isEmpty, path.starts(with: name), path.count == name.count || path[name.count] == UInt8(ascii: ".")
        else { return nil }
        return UnsafeRawBufferPointer(rebasing: path.dropFirst(name.count + 1))
    }

    private func equals(_ text: UnsafeRawBufferPointer, _ kind: JSONToken.Kind) -> Bool {
        if value.equals(text) { return true }
        // Two ids of 64 bits may be the same `Double`.
        guard let number, kind == .number || kind == .integer && !isInteger else { return false }
        return Double(String(decoding: text, as: UTF8.self)) == number
    }
}
