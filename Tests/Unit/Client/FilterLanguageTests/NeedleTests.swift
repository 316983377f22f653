import Testing

@testable import MartletFilterLanguage

@Suite struct NeedleTests {
    @Test(arguments: ["a", "ab", "abc", "more than sixteen bytes"])
    func isFoundAtEveryPlace(word: String) {
        for (before, after) in (0..<40 * 40).map({ $0.quotientAndRemainder(dividingBy: 40) }) {
            func isFound(around middle: some StringProtocol) -> Bool {
                let text = String(repeating: ".", count: before) + middle + String(repeating: ".", count: after)
                return Array(text.utf8).withUnsafeBytes(Needle(word).occurs(in:))
            }
            #expect(isFound(around: word) && !isFound(around: word.dropLast()))
        }
    }

    @Test(arguments: [
        ("timeout", "a TimeOut after 30 s", true), ("TIMEOUT", "timeout", true), ("a@", "the next is a`", false),
        ("café", "AU CAFÉ", true), ("CAFÉ", "cafe", false), ("주문", "새 주문", true), ("12", "312", true),
    ])
    func canIgnoreCase(word: String, text: String, isFound: Bool) {
        #expect(Array(text.utf8).withUnsafeBytes(Needle(word, ignoresCase: true).occurs(in:)) == isFound)
    }
}
