import MartletBytes
import MartletClocks
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

struct RestoredEpochTests {
    private static let now = WallTime(timestamp: 1_900_000_000_000)

    /// The leader epoch of the sample partition in a cluster that is restored at this time.
    private func restoredEpoch(from image: ClusterImage, named name: PointName, at time: WallTime) throws -> LeaderEpoch
    {
        let point = RestorePoint(name: name, clusterID: "cluster", image: image, shortfalls: [], retentionDefaults: [:])
        var store = Samples.store()
        store.creationTime = time.timestamp
        let restored = RestoredMetadata(
            from: point, for: .cluster([1, 2]), retention: RestoredRetention(of: point), store: store)
        return try #require(restored.image.topics[Samples.partition]?.leaderEpoch)
    }

    @Test func aClusterMayHaveShrunkAndTakenItsEpochsFromTheClock() throws {
        let setting = ConfigurationRecord(resource: .allBrokers, key: "num.partitions", value: "1")
        let image = Samples.image([.configuration(setting)])
        try #require(image.isShared)
        let epoch = try restoredEpoch(from: image, named: Samples.name(round: 1), at: Self.now)
        #expect(epoch > .lowest(at: Self.now))
    }

    @Test func aSecondRestoreGoesBeyondTheFirstIfThePointHasTheEpochOfTheClock() throws {
        let restart = LeaderEpochRiseRecord(brokerId: 1, lowestEpoch: .lowest(at: Self.now))
        let image = Samples.image([.leaderEpochRise(restart)])
        let name = Samples.name(round: 1, time: Self.now.timestamp)
        let first = try restoredEpoch(from: image, named: name, at: Self.now + .seconds(60))
        let second = try restoredEpoch(from: image, named: name, at: Self.now + .seconds(120))
        #expect(first > .lowest(at: Self.now + .seconds(120)))
        #expect(second > first)
    }

    @Test(arguments: [(600, 60), (60, 600)])
    func aSecondRestoreGoesBeyondTheFirstFromAnotherPoint(firstAgeSeconds: Int, secondAgeSeconds: Int) throws {
        let restart = LeaderEpochRiseRecord(brokerId: 1, lowestEpoch: .lowest(at: Self.now - .seconds(900)))
        let image = Samples.image([.leaderEpochRise(restart)])
        func point(ageSeconds: Int) -> PointName {
            Samples.name(round: 1, time: Self.now.timestamp - Int64(ageSeconds) * 1000)
        }
        let first = try restoredEpoch(from: image, named: point(ageSeconds: firstAgeSeconds), at: Self.now)
        let later = Self.now + .seconds(10)
        let second = try restoredEpoch(from: image, named: point(ageSeconds: secondAgeSeconds), at: later)
        #expect(second > first)
    }
}
