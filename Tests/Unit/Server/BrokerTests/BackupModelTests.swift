import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// A cluster with a backup, and clusters that are restored from it. `make simulate MODEL=backup` runs many more seeds.
@Suite struct BackupModelTests {
    @Test(arguments: [Model.backup, .tiering])
    func everyRestoreShowsOneInstant(model: Model) throws {
        let seed = TestSettings.seed
        let run = try BackupModelRun(seed: seed, isTiered: model == .tiering)
        do {
            for _ in TestSettings.cases(0..<BackupModelRun.lives, quick: 1) { try run.live() }
        } catch let failure as ModelFailure {
            let alone = "make simulate MODEL=\(model) SEED=\(seed) SEEDS=1"
            Issue.record("\(failure)\nalone: \(alone)\n\(run.trace.suffix(60).joined(separator: "\n"))")
        }
        #expect(run.restoreCount > 0)
    }
}
