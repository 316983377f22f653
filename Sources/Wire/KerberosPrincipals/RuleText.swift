/// Rules are read as bytes, because a `Character` would join a mark such as `/` with a combining accent behind it.
extension ArraySlice<UInt8> {
    var text: String { String(decoding: self, as: UTF8.self) }

    /// Removes the prefix. Returns false if the bytes begin otherwise.
    mutating func consume(_ prefix: String) -> Bool {
        guard starts(with: prefix.utf8) else { return false }
        removeFirst(prefix.utf8.count)
        return true
    }

    /// Removes the decimal digits at the front, and returns them.
    mutating func takeDigits() -> Self {
        let digits = prefix(while: "0123456789".utf8.contains)
        removeFirst(digits.count)
        return digits
    }
}
