import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// A broker becomes the first one of a cluster while its clients work, and is alone again later. It ends at any moment of that.
@Suite struct GrowthModelTests {
    private static let runs: UInt64 = 4

    @Test func whatWasPromisedHoldsAfterTheMetadataHasMoved() throws {
        let first = TestSettings.seed
        var shrunk = 0
        for seed in first..<first + GrowthModelTests.runs {
            var run = try GrowthModelRun(seed: seed)
            do {
                for _ in 0..<GrowthModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("seed \(seed): \(failure)\n\(run.trace.suffix(60).joined(separator: "\n"))")
                return
            }
            if run.hasShrunk { shrunk += 1 }
        }
        #expect(shrunk > 0, "MARTLET_SEED=\(first)")
    }
}
