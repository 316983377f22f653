import Testing

@testable import MartletCommands
@testable import MartletRecordStreams

struct LineOutcomesTests {
    private func outcomes(written: [Int], lost: [(line: Int, isInDoubt: Bool)]) -> LineOutcomes {
        var outcomes = LineOutcomes()
        for line in written { outcomes.written(line) }
        for (line, isInDoubt) in lost { _ = outcomes.lost(line, isInDoubt: isInDoubt) }
        return outcomes
    }

    @Test func theFirstLostLineIsNamed() {
        #expect(outcomes(written: [1, 2, 3], lost: []).conclusion == nil)
        let one = outcomes(written: [1, 2], lost: [(5, false), (3, false), (4, false)])
        #expect(one.firstLost == 3)
        #expect(one.conclusion == "line 3 is the first that was not written, and no later line was")
        let others = outcomes(written: [1, 2, 4, 7], lost: [(3, false), (5, false)])
        #expect(others.conclusion?.contains("; 2 lines after it, up to line 7, had been sent") == true)
    }

    @Test func linesThatNobodyConfirmedMayBeWritten() {
        #expect(
            outcomes(written: [1], lost: [(2, true)]).conclusion?.hasPrefix("line 2 may or may not be written") == true)
        let several = outcomes(written: [1], lost: [(2, true), (5, false), (4, true)])
        #expect(several.conclusion == "lines 2 to 4 may or may not be written: no broker confirmed them")
        let later = outcomes(written: [1], lost: [(2, false), (4, true)])
        #expect(
            later.conclusion == "line 2 is the first that was not written; later lines, up to line 4, may be written")
    }

    @Test func onlyAnEarlierLineIsNews() {
        var outcomes = LineOutcomes()
        let news = [5, 6, 4].map { outcomes.lost($0) }
        #expect(news == [true, false, true])
    }
}
