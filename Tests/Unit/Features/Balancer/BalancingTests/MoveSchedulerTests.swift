import MartletBalancing
import MartletBytes
import Testing

@Suite struct MoveSchedulerTests {
    private let uneven = ClusterLoad(brokerCount: 2, replicas: Array(repeating: [1], count: 10))

    private func select(_ scheduler: inout MoveScheduler, _ cluster: ClusterLoad, throttle: Int64 = .max) -> Int {
        scheduler.select(from: cluster.plan, for: cluster, throttle: throttle).count
    }

    @Test func aReasonHasToBeInThreePlansInARow() {
        let even = ClusterLoad(brokerCount: 2, replicas: [[1], [2]])
        var scheduler = MoveScheduler()
        let counts = [uneven, uneven, even, uneven, uneven, uneven, uneven].map { select(&scheduler, $0) }
        #expect(counts == [0, 0, 0, 0, 0, 5, 0])
    }

    @Test func countsAreNotEvenedWhileAPartitionIsMoving() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: Array(repeating: [1, 2], count: 10))
        cluster.partitions[0].removingReplicas = [3]
        cluster.partitions[0].inSyncReplicas = [1, 2, 3]
        var scheduler = MoveScheduler()
        #expect((0..<4).map { _ in select(&scheduler, cluster) } == [0, 0, 0, 0])
        cluster.fence(2, as: .lost)
        #expect(select(&scheduler, cluster) == 10)
    }

    @Test func aDiskIsRelievedWhileAPartitionIsMoving() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: [[1], [1], [2]])
        cluster.partitions[0].measure(size: 70 * gigabyte, traffic: 0)
        cluster.partitions[1].measure(size: 15 * gigabyte, traffic: 0)
        cluster.partitions[2].removingReplicas = [3]
        cluster.partitions[2].inSyncReplicas = [2, 3]
        cluster.measureDisks(totalBytes: 100 * gigabyte)
        var scheduler = MoveScheduler()
        #expect((0..<3).map { _ in select(&scheduler, cluster) } == [0, 0, 1])
    }

    @Test func aBrokerIsGivenWhatItReplicatesInFiveMinutesOrOnePartition() {
        var cluster = ClusterLoad(brokerCount: 3, replicas: Array(repeating: [1, 2], count: 10))
        for index in 0..<10 { cluster.partitions[index].measure(size: 100 * megabyte, traffic: 0) }
        cluster.fence(2, as: .lost)
        var scheduler = MoveScheduler()
        #expect(select(&scheduler, cluster, throttle: megabyte) == 3)
        #expect(select(&scheduler, cluster, throttle: 1) == 1)
    }

    @Test func movesToALostBrokerDoNotKeepTheirOwnRepairsWaiting() {
        var cluster = ClusterLoad(brokerCount: 4, replicas: Array(repeating: [1, 2], count: 1_200))
        for index in 0..<1_000 {
            cluster.partitions[index].addingReplicas = [2]
            cluster.partitions[index].removingReplicas = [3]
        }
        cluster.fence(2, as: .lost)
        var scheduler = MoveScheduler()
        #expect(select(&scheduler, cluster) == 1_000)
    }
}
