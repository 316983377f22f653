import MartletBytes
import MartletClocks
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

struct RestoredEpochTests {
    @Test func aClusterThatHasShrunkMayHaveTakenItsEpochsFromTheClock() throws {
        let broker = BrokerRegistrationRecord(
            brokerId: 1, brokerEpoch: 0, incarnationId: .zero, endpoints: [], rack: nil, features: [],
            logDirectories: [], isFenced: false)
        let setting = ConfigurationRecord(resource: .allBrokers, key: "num.partitions", value: "1")
        let image = Samples.image([.brokerRegistration(broker), .configuration(setting)])
        try #require(image.isShared)
        let now = WallTime(timestamp: 1_900_000_000_000)
        #expect(RestoredMetadata.leaderEpoch(after: 4, in: image, now: now) == .lowest(at: now))
    }
}
