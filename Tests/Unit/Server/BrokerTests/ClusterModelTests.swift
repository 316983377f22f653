import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// Whole clusters with their clients, while brokers end, hang and lose their network. `make simulate MODEL=cluster` runs many more seeds.
@Suite struct ClusterModelTests {
    private static let runs: UInt64 = 2

    @Test func whatWasPromisedHolds() throws {
        let first = TestSettings.seed
        var acknowledged = 0
        for seed in TestSettings.cases(first..<first + ClusterModelTests.runs, quick: 1) {
            var run = try ClusterModelRun(seed: seed)
            do {
                for _ in 0..<ClusterModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                let alone =
                    "TEST_TIER=nightly SWIFT_DETERMINISTIC_HASHING=1 MARTLET_SEED=\(seed) swift test --filter ClusterModelTests"
                let trace = run.trace.suffix(60).joined(separator: "\n")
                Issue.record("seed \(seed): \(failure)\nalone: \(alone)\n\(trace)")
                return
            }
            acknowledged += run.acknowledged
        }
        print("cluster model: MARTLET_SEED=\(first) acknowledged=\(acknowledged)")
        #expect(acknowledged > 0)
    }
}
