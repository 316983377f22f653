import MartletBalancing
import MartletBytes
import MartletTestSupport
import Testing

/// Holds the plans for random clusters to the invariants in the module's README. `MARTLET_SEED` repeats a run.
@Suite struct RandomClusterTests {
    @Test func plansKeepTheRulesAndComeToAnEnd() throws {
        for seed in TestSettings.seed..<TestSettings.seed + (TestSettings.number("MARTLET_RUNS") ?? 100) {
            var generator = SeededGenerator(seed: seed)
            var cluster = ClusterLoad.random(using: &generator)
            let diskBytes = Int64.random(in: 100...1_000, using: &generator) * gigabyte
            var history: [[[NodeID]]] = []
            while true {
                cluster.measureDisks(totalBytes: diskBytes)
                let moves = cluster.plan.moves
                if moves.isEmpty { break }
                for move in moves { #expect(problem(with: move, in: cluster) == nil, "MARTLET_SEED=\(seed): \(move)") }
                history.append(cluster.partitions.map(\.replicas))
                cluster.complete(moves)
                try #require(
                    !history.contains(cluster.partitions.map(\.replicas)), "MARTLET_SEED=\(seed): back and forth")
                try #require(history.count < 10, "MARTLET_SEED=\(seed): no end")
            }
        }
    }

    private func problem(with move: BalancePlan.Move, in cluster: ClusterLoad) -> String? {
        let partition = cluster.partitions[Int(move.partition.partition)]
        let removed = move.from.filter { !move.to.contains($0) }
        func rackCount(_ replicas: [NodeID]) -> Int { Set(replicas.map { cluster[broker: $0].rack }).count }
        if Set(move.to).count != move.from.count { return "the number of replicas changes" }
        if rackCount(move.to) < rackCount(move.from) { return "it leaves fewer racks" }
        if partition.leader == .none { return "the partition has no leader" }
        if move.added.contains(where: { cluster[broker: $0].state != .running }) { return "a target does not run" }
        if (move.added + removed).contains(where: { cluster[broker: $0].isInMaintenance }) {
            return "a broker is in maintenance"
        }
        let isReplicaMissing = cluster.partitions.contains { $0.inSyncReplicas.count < $0.replicas.count }
        if isReplicaMissing, !move.reason.isRepair { return "a replica is missing" }
        return removed.contains { move.reason.isRepair && partition.inSyncReplicas.contains($0) }
            ? "a repair removes a good replica" : nil
    }

    @Test(.nightly) func aHundredBrokersWithHalfAMillionPartitions() {
        let replicas = (0..<500_000).map { index in (0..<3).map { NodeID(Int32((index + $0) % 99 + 1)) } }
        var cluster = ClusterLoad(racks: (0..<100).map { "rack-\($0 % 3)" }, replicas: replicas)
        cluster.complete(cluster.plan.moves)
        // The new broker is one of 34 in its rack, and each partition has one replica there.
        #expect(cluster.replicaCount(on: 100) >= 500_000 / 34)
        cluster.fence(7, as: .lost)
        cluster.complete(cluster.plan.moves)
        #expect(cluster.replicaCount(on: 7) == 0)
    }
}

extension ClusterLoad {
    /// Most replicas are on the first brokers, and a few partitions have most bytes and most traffic.
    fileprivate static func random(using generator: inout SeededGenerator) -> ClusterLoad {
        let brokerCount = Int.random(in: 3...9, using: &generator)
        let rackCount = Int.random(in: 1...4, using: &generator)
        let used = (1...Int32.random(in: 3...Int32(brokerCount), using: &generator)).map { NodeID($0) }
        let replicas = (0..<Int.random(in: 1...60, using: &generator)).map { _ in
            Array(used.shuffled(using: &generator).prefix(Int.random(in: 1...3, using: &generator)))
        }
        var cluster = ClusterLoad(racks: (0..<brokerCount).map { "rack-\($0 % rackCount)" }, replicas: replicas)
        for index in replicas.indices {
            let size = megabyte << Int.random(in: 0...15, using: &generator)
            cluster.partitions[index].measure(size: size, traffic: 100 << Int.random(in: 0...18, using: &generator))
        }
        for broker in cluster.brokers.map(\.id) {
            switch Int.random(in: 0..<30, using: &generator) {
            case 0: cluster.fence(broker, as: .down)
            case 1, 2: cluster.fence(broker, as: .lost)
            default: break
            }
            cluster[broker: broker].isInMaintenance = Int.random(in: 0..<12, using: &generator) == 0
        }
        return cluster
    }
}
