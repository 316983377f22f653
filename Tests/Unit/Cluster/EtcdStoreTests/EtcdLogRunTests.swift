import MartletEtcdModels
import MartletModelSupport
import MartletTestSupport
import Testing

/// Several brokers write to one log, while etcd loses requests and responses, falls silent, fills up and is restored.
@Suite struct EtcdLogRunTests {
    @Test(arguments: TestSettings.cases(0..<4 as Range<UInt64>, quick: 1))
    func allBrokersSeeTheSameLog(part: UInt64) throws {
        print("EtcdMetadataLog: MARTLET_SEED=\(TestSettings.seed), part \(part)")
        var stored = 0
        for round in 0..<4 as Range<UInt64> {
            let seed = (TestSettings.seed &+ part) &* 1000 &+ round
            var run = try EtcdLogModelRun(seed: seed)
            do {
                for _ in 0..<EtcdLogModelRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("run \(seed): \(failure)\n\(run.trace.suffix(60).joined(separator: "\n"))")
                return
            }
            stored += run.stored
        }
        #expect(stored > 100)
    }

    @Test func aLostLogIsRecovered() throws {
        print("MetadataRecovery: MARTLET_SEED=\(TestSettings.seed)")
        var refusals = 0
        for round in TestSettings.cases(0..<16 as Range<UInt64>, quick: 8) {
            let seed = TestSettings.seed &* 1000 &+ round
            var run = try EtcdRecoveryRun(seed: seed)
            do {
                for _ in 0..<EtcdRecoveryRun.lives { try run.live() }
            } catch let failure as ModelFailure {
                Issue.record("run \(seed): \(failure)\n\(run.trace.joined(separator: "\n"))")
                return
            }
            refusals += run.refusals
        }
        #expect(refusals > 0)
    }

    /// In the last life, the records of a lost entry reach a broker after it has recovered the log.
    @Test func aResponseFromBeforeARecoveryIsIgnored() throws {
        var run = try EtcdRecoveryRun(seed: 276_736_160)
        let failure = try run.runAllLives()
        #expect(failure?.description == nil)
    }

    /// A watch is silent at the end of the first life, and only an entry shows that.
    @Test func aSilentWatchIsOpenedAgain() throws {
        var run = try EtcdLogModelRun(seed: 958_412_551)
        let failure = try run.runAllLives()
        #expect(failure?.description == nil)
    }

    /// `Simulate large 100 500000` runs the same at the size that CLUSTER.md reports.
    @Test func theControlPlaneGetsThroughTheLossOfARack() throws {
        var steps: [LargeClusterRun.Step] = []
        try LargeClusterRun(brokerCount: 9, partitionCount: 1_000).run { steps.append($0) }
        // Each partition has a replica in the rack, and three brokers are fenced.
        #expect(steps.first { $0.name == "a rack dies" }?.records == 1_003)
    }

    /// Near brokers win every race against a distant one. It gets its turn all the same.
    @Test func aDistantBrokerGetsItsTurn() throws {
        let (distant, near) = try DistantBrokerRun(seed: TestSettings.seed).run()
        #expect(distant >= 10 && near >= 100, "\(distant) and \(near) changes")
    }
}
