import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// A queue that is changed, reset, redriven and moved under its workers. `make simulate MODEL=queues` runs many more seeds.
@Suite struct QueueModelTests {
    @Test func aQueueKeepsItsPromises() throws {
        let counts = try run(seed: TestSettings.seed, lives: 1)
        #expect(counts.missing.isDisjoint(with: [.delivery, .reportCompared]), "\(counts)")
    }

    @Test(.nightly) func everyOperationAndEveryRefusalHappens() throws {
        var missing = Set(QueueCounts.Event.allCases)
        for seed in UInt64(1)...10 where !missing.isEmpty {
            missing.formIntersection(try run(seed: seed, lives: QueueModelRun.lives).missing)
        }
        #expect(missing.isEmpty)
    }

    private func run(seed: UInt64, lives: Int) throws -> QueueCounts {
        let run = try QueueModelRun(seed: seed, hasLightPhases: false)
        do {
            for _ in 0..<lives { try run.live() }
        } catch let failure as ModelFailure {
            let alone =
                "TEST_TIER=nightly SWIFT_DETERMINISTIC_HASHING=1 MARTLET_SEED=\(seed) swift test --filter QueueModelTests"
            Issue.record("\(failure)\nalone: \(alone)\n\(run.trace.suffix(60).joined(separator: "\n"))")
        }
        return run.counts
    }
}
