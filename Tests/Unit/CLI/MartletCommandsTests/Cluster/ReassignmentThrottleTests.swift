import MartletBytes
import MartletKafkaClientCore
import MartletTesting
import Testing

@testable import MartletAdminCore
@testable import MartletCommands

/// `martlet cluster move --throttle`.
struct CopyLimitTests {
    private func settings(_ change: ReassignmentThrottle.Change) -> [String: String?] {
        Dictionary(uniqueKeysWithValues: change.settings.map { ($0.name, $0.value) })
    }

    @Test func sourcesAndNewReplicasAreNamed() {
        let changes = ReassignmentThrottle.set(
            5_000,
            for: [
                TopicPartition(topic: "orders", partition: 0): .init(sources: [1, 2], targets: [3]),
                TopicPartition(topic: "orders", partition: 1): .init(sources: [2], targets: [3, 4]),
                TopicPartition(topic: "bills", partition: 7): .init(sources: [5], targets: [1]),
            ], running: [1, 2, 3, 4])
        #expect(
            changes.map(\.owner) == [.topic("bills"), .topic("orders"), .broker(1), .broker(2), .broker(3), .broker(4)])
        #expect(
            settings(changes[1]) == [
                "leader.replication.throttled.replicas": "0:1,0:2,1:2",
                "follower.replication.throttled.replicas": "0:3,1:3,1:4",
            ])
        #expect(
            settings(changes[2]) == [
                "leader.replication.throttled.rate": "5000", "follower.replication.throttled.rate": "5000",
            ])
        let undone = ReassignmentThrottle.undo(changes)
        #expect(undone.map(\.owner) == changes.map(\.owner))
        #expect(undone.allSatisfy { $0.settings.allSatisfy { $0.value == nil } })
        #expect(undone == ReassignmentThrottle.remove(topics: ["orders", "bills"], brokers: [1, 2, 3, 4]))
    }

    @Test(arguments: [("1", 1), ("500K", 512_000), ("50M", 50 << 20), ("2G", 2 << 30)] as [(String, Int64)])
    func ratesHaveUnits(text: String, bytes: Int64) throws {
        #expect(try ByteRateArgument(argument: text).bytesPerSecond == bytes)
    }

    @Test(arguments: ["", "0", "-1", "M", "5T", "1.5M", "99999999999G"]) func otherRatesAreRefused(text: String) {
        #expect(throws: (any Error).self) { try ByteRateArgument(argument: text) }
    }
}
