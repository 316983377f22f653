import MartletBytes
import MartletKafkaConnections
import MartletMetadata
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore

/// Leaders change, cut their logs, forget sessions and vanish, disks get stuck, records are damaged. In the end the logs are equal.
@Suite struct FollowerModelTests {
    private final class Run {
        let loop = ScriptedLoop()
        var generator: SeededGenerator
        let manager: ReplicaFetcherManager
        let leaders: [FakeLeader]
        let replicas: [FakeReplica]
        var current = 0
        var epoch: Int32 = 1
        var nextValue: Int64 = 1

        init(seed: UInt64) throws {
            generator = SeededGenerator(seed: seed)
            let environment = ReplicaFetcher.Environment(
                loop: loop, cluster: ClusterIdentity(), node: 1, plan: FetchPlan.Settings(),
                requestTimeout: .seconds(30))
            manager = ReplicaFetcherManager(environment, listeners: InterBrokerListeners(chosen: nil, own: ["BROKERS"]))
            leaders = [9092, 9093].map { [loop] in FakeLeader(loop, port: $0, logs: [:]) }
            replicas = (0..<3).map { [loop] in FakeReplica($0, loop) }
            for replica in replicas { leaders[0].logs[replica.id.partition] = FakeLog() }
            manager.update(try ReplicaFetcherManagerTests.image(leaders))
            for replica in replicas { manager.becameFollower(replica, of: 2) }
        }

        var leader: FakeLeader { leaders[current] }

        /// Another broker leads, whose logs may lack the end of what this one has.
        func elect() {
            var logs = leader.logs
            for partition in logs.keys.sorted() where Bool.random(using: &generator) {
                let count = logs[partition]?.records.count ?? 0
                logs[partition]?.records.removeLast(Int.random(in: 0...min(count, 5), using: &generator))
            }
            epoch += 1
            if Bool.random(using: &generator) { current = 1 - current }
            leader.logs = logs
            leader.epoch = epoch
            for replica in replicas {
                replica.leaderEpoch = LeaderEpoch(epoch)
                manager.becameFollower(replica, of: NodeID(Int32(current + 2)))
            }
        }

        func step() {
            guard let replica = replicas.randomElement(using: &generator) else { return }
            switch Int.random(in: 0..<12, using: &generator) {
            case 0: elect()
            case 1: leader.forgetSessions()
            case 2:
                leader.stop()
                loop.run(limit: .milliseconds(Int64.random(in: 0...200, using: &generator)))
                leader.isUp = true
            case 3: replica.isDiskStuck.toggle()
            case 4: replica.damagedResponses = 2
            case 5...6: loop.run(limit: .milliseconds(Int64.random(in: 0...50, using: &generator)))
            default:
                let last = nextValue + Int64.random(in: 0...3, using: &generator)
                leader.append(nextValue...last, to: replica.id.partition)
                nextValue = last + 1
            }
        }
    }

    @Test(arguments: 1...200 as ClosedRange<UInt64>)
    func logsAreEqualInTheEnd(seed: UInt64) throws {
        let run = try Run(seed: seed)
        for _ in 0..<100 { run.step() }
        for replica in run.replicas { replica.isDiskStuck = false }
        let areEqual = run.loop.run(limit: .seconds(10)) {
            run.replicas.allSatisfy { $0.log == run.leader.logs[$0.id.partition] && $0.durableOffset == $0.log.end }
        }
        #expect(areEqual, "seed \(seed)")
    }
}
