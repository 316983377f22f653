import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletModelSupport
import MartletTestSupport
import Testing

/// Random operations on a log and a model of it, through hundreds of power losses: what was acknowledged is
/// there, in order and byte by byte; above it is nothing but what was written; producers are remembered.
///
/// `MARTLET_SEED` repeats a run, `MARTLET_RUNS` makes more or fewer of them.
@Suite struct LogModelTests {
    static let runs = Int(TestSettings.number("MARTLET_RUNS") ?? 20)
    static let livesPerRun = 14

    @Test(arguments: TestSettings.cases(0..<8, quick: 2))
    func theLogIsWhatTheModelSays(part: Int) throws {
        var crashes = 0
        var duplicates = 0
        var refusals = 0
        var fullDisks = 0
        var postponements = 0
        var truncations = 0
        for number in 0..<LogModelTests.runs {
            let seed = TestSettings.seed &+ UInt64(part * 1_000_000 + number)
            var run = try LogModelRun(seed: seed)
            do {
                for _ in 0..<LogModelTests.livesPerRun { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("run \(seed): \(failure)\n\(run.trace.suffix(60).joined(separator: "\n"))")
                return
            }
            crashes += run.crashes
            duplicates += run.duplicates
            refusals += run.refusals
            fullDisks += run.fullDisks
            postponements += run.postponements
            truncations += run.truncations
        }
        print(
            "log model: MARTLET_SEED=\(TestSettings.seed) part=\(part) crashes=\(crashes) duplicates=\(duplicates) "
                + "refusals=\(refusals) full-disks=\(fullDisks) postponed=\(postponements) "
                + "truncations=\(truncations)")
        #expect(crashes >= LogModelTests.runs * LogModelTests.livesPerRun / 2)
    }
}
