/// Reads the digits and separators of a number, a date or a time.
package struct DigitScanner {
    private var rest: ArraySlice<UInt8>

    package init(_ text: String) { rest = ArraySlice(text.utf8) }

    package var isAtEnd: Bool { rest.isEmpty }

    /// Skips the next character if it is one of these.
    package mutating func consume(_ characters: String) -> Bool {
        guard let next = rest.first, characters.utf8.contains(next) else { return false }
        rest = rest.dropFirst()
        return true
    }

    /// -1 or 1; nil if there is no sign.
    package mutating func sign() -> Int? { consume("-") ? -1 : consume("+") ? 1 : nil }

    /// The values of all digits that follow.
    package mutating func digits() -> [UInt8] { digitCharacters().map { $0 - UInt8(ascii: "0") } }

    /// The number that follows, if it has that many digits and is below the limit.
    package mutating func number(digits counts: ClosedRange<Int> = 2...2, below limit: Int = .max) -> Int? {
        let digits = digitCharacters()
        guard counts.contains(digits.count) else { return nil }
        let number = digits.reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
        return number < limit ? number : nil
    }

    private mutating func digitCharacters() -> ArraySlice<UInt8> {
        let digits = rest.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        rest = rest.dropFirst(digits.count)
        return digits
    }
}
