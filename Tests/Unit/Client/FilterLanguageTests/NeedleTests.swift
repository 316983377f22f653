import Testing

@testable import MartletTopicRecords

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
}
