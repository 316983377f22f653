import MartletDeferralModels
import MartletModelSupport
import MartletTestSupport
import Testing

/// The order by key and the delays of share groups. `make simulate MODEL=deferral` runs many more seeds.
@Suite struct DeferralModelTests {
    @Test(arguments: TestSettings.cases(0..<UInt64(400), quick: 40))
    func noJobIsLostEarlyOrOutOfOrder(round: UInt64) throws {
        let seed = TestSettings.seed &+ round
        var run = DeferralModelRun(seed: seed)
        guard let failure = try run.runAllLives() else { return }
        Issue.record("seed \(seed): \(failure.description)\n\(failure.trace.suffix(20).joined(separator: "\n"))")
    }
}
