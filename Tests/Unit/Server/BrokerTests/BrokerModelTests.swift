import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// Whole brokers with their clients, through power losses, kills and stops. `make simulate` runs many more seeds.
@Suite struct BrokerModelTests {
    private static let runs: UInt64 = 6

    @Test func whatWasPromisedHolds() throws {
        let first = TestSettings.seed
        var (crashes, acknowledged) = (0, 0)
        for seed in first..<first + BrokerModelTests.runs {
            var run = try BrokerModelRun(seed: seed)
            do {
                for _ in 0..<BrokerModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                let alone =
                    "TEST_TIER=nightly SWIFT_DETERMINISTIC_HASHING=1 MARTLET_SEED=\(seed) swift test --filter BrokerModelTests"
                let trace = run.trace.suffix(60).joined(separator: "\n")
                Issue.record("seed \(seed): \(failure)\nalone: \(alone)\n\(trace)")
                return
            }
            crashes += run.crashes
            acknowledged += run.acknowledged
        }
        print("broker model: MARTLET_SEED=\(first) crashes=\(crashes) acknowledged=\(acknowledged)")
        #expect(crashes > 0 && acknowledged > 0)
    }

    @Test func aSeedRepeatsARun() throws {
        let fingerprints = try (0..<2).map { _ in
            var run = try BrokerModelRun(seed: 1)
            for _ in 0..<3 { try run.live() }
            return run.fingerprint
        }
        #expect(fingerprints[0] == fingerprints[1])
    }
}
