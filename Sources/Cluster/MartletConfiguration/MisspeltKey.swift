/// An unknown name that can only be meant as a known key.
///
/// The two have the same letters and digits, or differ by one slip of the hand. So capitals, quotes, other punctuation and
/// invisible characters do not count.
struct MisspeltKey {
    private static let spellings = BrokerKeys.all.map { (name: $0.name, letters: letters(of: $0.name)) }

    /// The known key, with the name's prefix for a listener if it has one.
    let meant: String
    /// Whether the two have the same letters and digits.
    let hasRightLetters: Bool

    /// Returns nil if no key is that close, or if the name begins like a comment of any format.
    init?(_ name: String) {
        let visible = String(name.unicodeScalars.filter(\.isASCII)).lowercased()
        guard let first = visible.first, !"#!;/".contains(first) else { return nil }
        let parts = visible.split(separator: ".", maxSplits: 3)
        let isForListener = parts.count == 4 && Self.letters(of: parts[0] + parts[1]) == Array("listenername".utf8)
        let letters = Self.letters(of: isForListener ? String(parts[3]) : visible)
        let same = Self.spellings.first { $0.letters == letters }
        guard let key = same ?? Self.spellings.first(where: { Self.differByOneSlip($0.letters, letters) }) else {
            return nil
        }
        meant = isForListener ? "listener.name.\(parts[2]).\(key.name)" : key.name
        hasRightLetters = same != nil
    }

    /// Whether the broker would work otherwise if the key were spelt right.
    ///
    /// - Parameter present: the value that the key has without it; nil if it has its default.
    func matters(withValue text: String, present: ConfigurationValue?) -> Bool {
        guard let key = BrokerKeys.definition(meant), key.hasEffect else { return false }
        // `broker.ip=10.0.0.1` is somebody else's key, and no `broker.id`.
        guard let value = try? key.parse(text) else { return hasRightLetters }
        return value != present ?? key.defaultValue
    }

    private static func letters(of name: some StringProtocol) -> [UInt8] {
        name.filter { $0.isLetter || $0.isNumber }.compactMap(\.asciiValue)
    }

    /// Whether one letter is missing, added or replaced, or two neighbours are swapped.
    private static func differByOneSlip(_ first: [UInt8], _ second: [UInt8]) -> Bool {
        let commonStart = zip(first, second).prefix { $0 == $1 }.count
        var left = first.dropFirst(commonStart)
        var right = second.dropFirst(commonStart)
        while let last = left.last, last == right.last {
            left.removeLast()
            right.removeLast()
        }
        return max(left.count, right.count) == 1 || left.count == 2 && left.elementsEqual(right.reversed())
    }
}
