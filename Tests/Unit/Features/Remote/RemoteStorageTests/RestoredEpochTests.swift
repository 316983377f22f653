import MartletBytes
import MartletClocks
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

struct RestoredEpochTests {
    @Test func aClusterMayHaveShrunkAndTakenItsEpochsFromTheClock() throws {
        let setting = ConfigurationRecord(resource: .allBrokers, key: "num.partitions", value: "1")
        let image = Samples.image([.configuration(setting)])
        try #require(image.isShared)
        let point = RestorePoint(
            name: Samples.name(round: 1), clusterID: "cluster", image: image, shortfalls: [], retentionDefaults: [:])
        let now = WallTime(timestamp: 1_900_000_000_000)
        var store = Samples.store()
        store.creationTime = now.timestamp
        let restored = RestoredMetadata(
            from: point, for: .cluster([1, 2]), retention: RestoredRetention(of: point), store: store)
        #expect(restored.image.topics[Samples.partition]?.leaderEpoch == .lowest(at: now))
    }
}
