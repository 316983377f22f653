import MartletBytes
import Testing

@testable import MartletLagHistory

@Suite struct LagEpisodeTests {
    /// The time of a sample is its index.
    private func episodes(_ lags: [Int64?]) -> [LagEpisode] {
        LagSeries(startTime: 0, interval: 1, lags: lags).episodes
    }

    private func noise(_ count: Int, in range: ClosedRange<Int64>) -> [Int64?] {
        var generator = SeededGenerator(seed: 1)
        return (0..<count).map { _ in Int64.random(in: range, using: &generator) }
    }

    @Test func aGroupThatKeepsUpHasNone() {
        #expect(episodes([]).isEmpty)
        #expect(episodes([0, 0, 3, 0, nil]).isEmpty)
        #expect(episodes([5_000, 5_000, 5_000]).isEmpty)
        #expect(episodes(noise(288, in: 0...500)).isEmpty)
        #expect(episodes(noise(288, in: 400...900)).isEmpty)
    }

    @Test func anEpisodeHasItsBeginningPeakAndEnd() {
        let expected = LagEpisode(beganAfter: 2, beganBy: 3, peakTime: 5, peakLag: 9_000, endedBy: 7)
        #expect(episodes([0, 0, 0, 100, 4_000, 9_000, 700, 0, 0]) == [expected])
    }

    @Test func aSlowRiseAfterNoiseIsDatedToItsStart() throws {
        let rise: [Int64?] = (1...100).map { $0 * 1_000 }
        let episode = try #require(episodes(noise(150, in: 0...200) + rise).first)
        #expect((147...150).contains(episode.beganBy))
        #expect(episode.endedBy == nil)
    }

    @Test func aGapWidensTheBeginningAndDoesNotEndAnEpisode() {
        let expected = LagEpisode(beganAfter: 1, beganBy: 4, peakTime: 6, peakLag: 900, endedBy: nil)
        #expect(episodes([0, 0, nil, nil, 500, nil, 900]) == [expected])
    }

    @Test func anEpisodeMayHaveBegunBeforeTheSeries() {
        #expect(episodes([800, 900, 0, 0]).map(\.beganAfter) == [nil])
    }

    @Test func theThreeHighestAreListedInOrderOfTime() {
        #expect(episodes([0, 500, 0, 200, 0, 900, 0, 700, 0, 20, 0]).map(\.peakLag) == [500, 900, 700])
    }
}
