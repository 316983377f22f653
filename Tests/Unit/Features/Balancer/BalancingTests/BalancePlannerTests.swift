import MartletBalancing
import MartletBytes
import Testing

@Suite struct RepairTests {
    private let replicas: [[NodeID]] = [[1, 2, 3], [2, 3, 4], [3, 4, 1], [4, 1, 2]]

    @Test func aBrokerThatIsDownKeepsItsReplicasUntilItIsLost() {
        var cluster = ClusterLoad(brokerCount: 4, replicas: replicas)
        cluster.fence(3, as: .down)
        #expect(cluster.plan.moves.isEmpty && cluster.plan.obstacles == [.missingReplicas(on: [3])])
        cluster[broker: 3].state = .lost
        #expect(cluster.plan.moves.map(\.to) == [[1, 2, 4], [2, 1, 4], [4, 2, 1]])
        #expect(cluster.plan.moves.allSatisfy { $0.reason.description == "broker 3 is lost" })
    }

    @Test func aBrokerInMaintenanceNeitherLosesNorGetsReplicas() {
        var cluster = ClusterLoad(brokerCount: 5, replicas: replicas)
        cluster[broker: 5].isInMaintenance = true
        #expect(cluster.plan.moves.isEmpty)
        cluster.fence(3, as: .lost)
        #expect(cluster.plan.moves.count == 3 && !cluster.plan.moves.contains { $0.to.contains(5) })
        cluster[broker: 3].isInMaintenance = true
        #expect(cluster.plan.moves.isEmpty)
    }

    @Test func onlyTheReplicasOnAFailedDiskAreReplaced() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: [[1, 2], [1, 2], [2]])
        cluster[broker: 2].hasFailedDisk = true
        cluster.partitions[0].inSyncReplicas = [1]
        cluster.partitions[0].failedReplicas = [2]
        cluster.partitions[2].failedReplicas = [2]
        #expect(cluster.plan.moves.map(\.to) == [[1, 3]])
        #expect(cluster.plan.moves.map(\.reason.description) == ["a disk of broker 2 has failed"])
        #expect(cluster.plan.obstacles.contains(.onlyOnFailedDisk(broker: 2, partitions: 1)))
        cluster[broker: 2].isInMaintenance = true
        #expect(cluster.plan.moves.isEmpty)
    }

    @Test func aBrokerWithAFailedDiskGetsNoReplicas() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: [[1, 2], [2, 1], [1, 2], [2, 1]])
        #expect(!cluster.plan.moves.isEmpty)
        cluster[broker: 3].hasFailedDisk = true
        #expect(cluster.plan.moves.isEmpty)
    }

    @Test func aPartitionWithoutALeaderKeepsItsReplicas() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: [[1], [1, 2]])
        cluster.fence(1, as: .lost)
        #expect(cluster.plan.moves.map(\.to) == [[2, 3]])
        #expect(cluster.plan.obstacles.contains(.noLeader(lostBroker: 1, partitions: 1)))
    }

    @Test func replicasDoNotGatherInTheOnlyRackThatIsLeft() {
        var cluster = ClusterLoad(racks: ["a", "b", "c", "a", "a", "b"], replicas: [[1, 2, 3]])
        cluster.fence(2, as: .lost)
        #expect(cluster.plan.moves.map(\.to) == [[1, 6, 3]])
        cluster.fence(3, as: .lost)
        cluster.fence(6, as: .lost)
        #expect(cluster.plan.moves.isEmpty)
        #expect(cluster.plan.obstacles.contains(.noSubstitute(broker: 3, partitions: 1)))
    }

    @Test func aMoveWhoseTargetIsLostGoesBackToTheReplicaThatHasTheRecords() {
        var cluster = ClusterLoad(brokerCount: 5, replicas: [[1, 2, 4]])
        cluster.partitions[0].addingReplicas = [4]
        cluster.partitions[0].removingReplicas = [5]
        cluster.partitions[0].inSyncReplicas = [1, 2, 5]
        cluster[broker: 4].state = .lost
        #expect(cluster.plan.moves.map(\.to) == [[1, 2, 5]])
    }

    @Test func thePartitionWithTheFewestCopiesComesFirst() {
        var cluster = ClusterLoad(brokerCount: 4, replicas: [[1, 2, 3], [1, 3]])
        cluster.fence(3, as: .lost)
        #expect(cluster.plan.moves.map(\.partition.partition) == [1, 0])
    }

    @Test func aBrokerThatWasRemovedIsReplaced() {
        var cluster = ClusterLoad(racks: ["a", "b", "b"], replicas: [[1, 2, 9]])
        cluster.partitions[0].inSyncReplicas = [1, 2]
        #expect(cluster.plan.moves.map(\.to) == [[1, 2, 3]])
    }
}

@Suite struct DiskTests {
    /// Broker 1 has 85 of 100 GB, and broker 2 has 5.
    private func cluster() -> ClusterLoad {
        var cluster = ClusterLoad(brokerCount: 2, replicas: [[1], [1], [1], [2], [2], [2]])
        for (index, size) in ([60, 15, 10, 2, 2, 1] as [Int64]).enumerated() {
            cluster.partitions[index].measure(size: size * gigabyte, traffic: 0)
        }
        cluster.measureDisks(totalBytes: 100 * gigabyte)
        return cluster
    }

    @Test func aDiskAboveTheLimitGivesUpNoMoreThanItHasTo() {
        let relief = cluster().plan.moves.filter { $0.reason.kind == .diskUsage }
        #expect(relief.map(\.size) == [10 * gigabyte])
    }

    @Test func nothingMovesToADiskThatWouldBeTooFullThen() {
        var cluster = cluster()
        cluster[broker: 2].disks[0]?.usedBytes = 70 * gigabyte
        #expect(cluster.plan.moves.isEmpty && cluster.plan.obstacles == [.diskStaysFull(broker: 1, percent: 85)])
    }

    @Test func onlyReplicasOnTheFullDiskMove() {
        var cluster = cluster()
        cluster[broker: 1].disks[1] = ClusterLoad.Disk(totalBytes: 100 * gigabyte, usableBytes: 90 * gigabyte)
        cluster.partitions[2].directories[1] = 1
        #expect(cluster.plan.moves.filter { $0.reason.kind == .diskUsage }.map(\.size) == [15 * gigabyte])
    }

    @Test func aMoveToADiskThatHasFilledUpIsTakenBack() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: [[1, 3]])
        cluster.partitions[0].addingReplicas = [3]
        cluster.partitions[0].removingReplicas = [2]
        cluster.partitions[0].inSyncReplicas = [1, 2]
        cluster.measureDisks(totalBytes: 100 * gigabyte)
        #expect(cluster.plan.moves.isEmpty)
        cluster[broker: 3].disks[0]?.usedBytes = 100 * gigabyte
        #expect(cluster.plan.moves.map(\.to) == [[1, 2]])
    }

    @Test func aReplicaThatAFullDiskHasStoppedIsRepaired() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: [[2, 1]])
        cluster.partitions[0].measure(size: 10 * gigabyte, traffic: 0)
        cluster.partitions[0].inSyncReplicas = [2]
        cluster.partitions[0].wasMovedRecently = true
        cluster.measureDisks(totalBytes: 100 * gigabyte)
        cluster[broker: 1].disks[0]?.usedBytes = 100 * gigabyte
        #expect(cluster.plan.moves.map(\.to) == [[2, 3]] && cluster.plan.moves.allSatisfy(\.reason.isRepair))
    }

    @Test func figuresThatCannotBeTrueAreNotBelieved() {
        #expect(ClusterLoad.Disk(totalBytes: -1, usableBytes: -1) == nil)
        #expect(ClusterLoad.Disk(totalBytes: 10, usableBytes: 11) == nil)
        var cluster = ClusterLoad(brokerCount: 2, replicas: [[1, 2], [1, 2], [2, 1], [2, 1]])
        for index in 0..<4 { cluster.partitions[index].measure(size: .max, traffic: .max) }
        #expect(cluster.plan.moves.isEmpty)
    }
}

@Suite struct EvennessTests {
    private func cluster(brokerCount: Int, _ partitions: [(replicas: [NodeID], traffic: Int64)]) -> ClusterLoad {
        var cluster = ClusterLoad(brokerCount: brokerCount, replicas: partitions.map(\.replicas))
        for (index, partition) in partitions.enumerated() {
            cluster.partitions[index].measure(size: megabyte, traffic: partition.traffic * megabyte)
        }
        return cluster
    }

    @Test func trafficIsEvenedByLeadersBeforeAnythingIsCopied() {
        var cluster = cluster(brokerCount: 2, [([1, 2], 10), ([1, 2], 10), ([2, 1], 1), ([2, 1], 1)])
        let moves = cluster.plan.moves
        #expect(moves.allSatisfy(\.added.isEmpty) && moves.first?.reason.kind == .traffic)
        cluster.complete(moves)
        #expect(cluster.traffic(of: 1) == cluster.traffic(of: 2))
    }

    @Test func aReplicaMovesIfNoOtherReplicaCanLead() {
        var cluster = cluster(brokerCount: 2, [([1], 10), ([1], 10), ([2], 0), ([2], 0)])
        cluster.complete(cluster.plan.moves)
        #expect(cluster.traffic(of: 1) == cluster.traffic(of: 2))
    }

    @Test func onePartitionWithAllTheTrafficStays() {
        #expect(cluster(brokerCount: 2, [([1, 2], 100), ([2, 1], 0)]).plan.moves.isEmpty)
    }

    @Test func smallDifferencesMoveNothing() {
        #expect(
            cluster(brokerCount: 2, [([1, 2], 105), ([1, 2], 5), ([2, 1], 45), ([2, 1], 45)]).plan.moves.isEmpty)
        let replicas: [[NodeID]] = Array(repeating: [1], count: 104) + Array(repeating: [2], count: 96)
        #expect(ClusterLoad(brokerCount: 2, replicas: replicas).plan.moves.isEmpty)
    }

    @Test func nothingIsEvenedOutWhileAReplicaIsMissingOrALoadIsUnknown() {
        let uneven = ClusterLoad(brokerCount: 3, replicas: Array(repeating: [1, 2], count: 6))
        #expect(!uneven.plan.moves.isEmpty)
        var lagging = uneven
        lagging.partitions[0].inSyncReplicas = [1]
        #expect(lagging.plan.moves.isEmpty)
        var silent = uneven
        silent[broker: 2].state = .unmeasured
        #expect(silent.plan.moves.isEmpty && silent.plan.obstacles == [.unmeasuredBrokers([2])])
    }

    @Test func aPartitionThatHasMovedRecentlyOnlyGetsItsPreferredLeader() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: Array(repeating: [1, 2], count: 6))
        for index in 0..<6 { cluster.partitions[index].wasMovedRecently = true }
        cluster.partitions[4].leader = 2
        #expect(cluster.plan.moves.isEmpty && cluster.plan.elections.map(\.partition) == [4])
        #expect(cluster.plan.obstacles.count == 1 && "\(cluster.plan.obstacles)".contains("not so soon"))
    }
}
