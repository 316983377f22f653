import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// A cluster in which one broker is slow, blocked or cut off. `make simulate MODEL=gray` runs many more seeds.
@Suite struct GrayModelTests {
    @Test func serviceReturnsWhileTheFaultLasts() throws {
        let seed = TestSettings.seed
        let run = try GrayModelRun(seed: seed, hasQuietPeriods: false)
        do {
            for _ in TestSettings.cases(0..<GrayModelRun.lives, quick: 1) { try run.live() }
        } catch let failure as ModelFailure {
            let alone =
                "TEST_TIER=nightly SWIFT_DETERMINISTIC_HASHING=1 MARTLET_SEED=\(seed) swift test --filter GrayModelTests"
            Issue.record("\(failure)\nalone: \(alone)\n\(run.trace.suffix(60).joined(separator: "\n"))")
        }
    }
}
