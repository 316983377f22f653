import Mirroring
import Testing

@Suite struct RecordComparisonTests {
    @Test(arguments: [[RecordComparison.Side.source, .copy], [.copy, .source]])
    func theOutcomeIsTheSameWhicheverSideIsAhead(order: [RecordComparison.Side]) {
        var comparison = RecordComparison(
            source: .init(start: 1, end: 8, isCompacted: true),
            copy: .init(start: 0, end: 9, isCompacted: false, gaps: [2..<3]))
        for side in order {
            let offsets: [Int64] = side == .source ? [1, 2, 3, 5, 6] : [0, 1, 4, 5, 6, 8]
            for offset in offsets {
                let time: Int64 = offset == 6 && side == .copy ? 1 : 0
                comparison.take(
                    RecordDigest(timestamp: time, key: nil, value: nil, headers: nil), at: offset, from: side)
            }
            comparison.advance(side, to: .max)
        }
        let outcome = comparison.outcome
        #expect([outcome.equal, outcome.retention, outcome.compaction, outcome.different] == [2, 2, 1, 3])
        #expect(
            outcome.examples.map { "\($0.offset) \($0.finding)" } == [
                "3 is missing in the copy", "6 differs in timestamp", "8 is missing at the source",
            ])
        #expect(comparison.backlog(of: .source) + comparison.backlog(of: .copy) == 0)
    }
}
