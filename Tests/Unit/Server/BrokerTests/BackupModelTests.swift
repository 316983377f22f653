import Simulator
import TestSupport
import Testing

/// A cluster with a backup, and clusters that are restored from it. `make simulate MODEL=backup` runs many more seeds.
@Suite struct BackupModelTests {
    @Test func everyRestoreShowsOneInstant() throws {
        let seed = TestSettings.seed
        let run = try BackupModelRun(seed: seed)
        do {
            for _ in TestSettings.cases(0..<BackupModelRun.lives, quick: 1) { try run.live() }
        } catch let failure as ModelFailure {
            let alone = "make simulate MODEL=backup SEED=\(seed) SEEDS=1"
            Issue.record("\(failure)\nalone: \(alone)\n\(run.trace.suffix(60).joined(separator: "\n"))")
        }
        #expect(run.restoreCount > 0)
    }
}
