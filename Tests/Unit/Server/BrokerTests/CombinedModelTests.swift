import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// All features at once, in two clusters with mirrors. `make simulate MODEL=combined` runs many more seeds.
@Suite struct CombinedModelTests {
    @Test func recordsRightsAndSchemasAreWhatTheModelSays() throws {
        // An odd seed has no quiet periods, which take too long without optimization.
        let seed = TestSettings.seed | 1
        let run = try CombinedModelRun(seed: seed)
        do {
            for _ in TestSettings.cases(0..<CombinedModelRun.lives, quick: 1) { try run.live() }
        } catch let failure as ModelFailure {
            let alone = "make simulate MODEL=combined SEED=\(seed) SEEDS=1"
            Issue.record("\(failure)\nalone: \(alone)\n\(run.trace.suffix(60).joined(separator: "\n"))")
        }
        #expect(run.committedRecords > 0)
    }
}
