import MartletModelSupport
import MartletPartitionModels
import MartletTestSupport
import Testing

/// Partitions of two shards in one directory through hundreds of power losses and failed syncs: what a producer was told is
/// stored, and what a consumer could read, is there.
///
/// `MARTLET_SEED` repeats a run, `MARTLET_RUNS` makes more or fewer of them.
@Suite struct PartitionModelTests {
    private static let runs = TestSettings.number("MARTLET_RUNS") ?? 20

    @Test(arguments: 0..<4 as Range<UInt64>)
    func whatWasPromisedIsThere(part: UInt64) throws {
        var (crashes, acknowledged, failedRounds) = (0, 0, 0)
        for number in 0..<PartitionModelTests.runs {
            let seed = TestSettings.seed &+ part * 1_000_000 &+ number
            var run = try PartitionModelRun(seed: seed)
            do {
                for _ in 0..<PartitionModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("run \(seed): \(failure)\n\(run.trace.suffix(60).joined(separator: "\n"))")
                return
            }
            crashes += run.crashes
            acknowledged += run.acknowledged
            failedRounds += run.failedRounds
        }
        print(
            "partition model: MARTLET_SEED=\(TestSettings.seed) part=\(part) crashes=\(crashes) "
                + "acknowledged=\(acknowledged) failed-rounds=\(failedRounds)")
        #expect(acknowledged > 0 && failedRounds > 0)
    }
}
