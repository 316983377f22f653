import MartletEmbeddedStoreModels
import MartletModelSupport
import MartletTestSupport
import Testing

/// Random appends, snapshots, restarts, kills and power losses, at any call. Acknowledged records must never be lost.
@Suite struct StoreCrashTests {
    @Test(arguments: 0..<8 as Range<UInt64>)
    func whatIsAcknowledgedSurvives(part: UInt64) throws {
        print("EmbeddedStore crashes: MARTLET_SEED=\(TestSettings.seed), part \(part)")
        var crashes = 0
        for round in 0..<12 as Range<UInt64> {
            let seed = (TestSettings.seed &+ part) &* 1000 &+ round
            var run = try StoreModelRun(seed: seed)
            do {
                for _ in 0..<StoreModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("run \(seed): \(failure)\n\(run.trace.suffix(60).joined(separator: "\n"))")
                return
            }
            crashes += run.crashes
        }
        #expect(crashes > 50)
    }
}

/// The same test with the log and its follower, which also recover from disk faults without a restart.
@Suite struct MetadataLogCrashTests {
    @Test(arguments: 0..<4 as Range<UInt64>)
    func theFollowerHasWhatIsStored(part: UInt64) throws {
        print("EmbeddedLog crashes: MARTLET_SEED=\(TestSettings.seed), part \(part)")
        var (crashes, repairs) = (0, 0)
        for round in 0..<12 as Range<UInt64> {
            let seed = (TestSettings.seed &+ part) &* 1000 &+ round
            var run = try MetadataLogModelRun(seed: seed)
            do {
                for _ in 0..<MetadataLogModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("run \(seed): \(failure)\n\(run.trace.suffix(60).joined(separator: "\n"))")
                return
            }
            crashes += run.crashes
            repairs += run.repairs
        }
        #expect(crashes > 50 && repairs > 0)
    }
}
