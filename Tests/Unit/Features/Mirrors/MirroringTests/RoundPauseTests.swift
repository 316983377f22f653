import MartletMirroring
import Testing

struct RoundPauseTests {
    @Test(arguments: [(0, 0), (2_000, 8_000), (15_000, 60_000), (2_048_000, 60_000)] as [(Int64, Int64)])
    func growsWithTheRoundUpToAMinute(round: Int64, pause: Int64) {
        #expect(RoundPause.milliseconds(afterRoundOf: round) == pause)
    }
}
