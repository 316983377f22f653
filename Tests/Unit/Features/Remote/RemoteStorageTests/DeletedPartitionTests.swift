import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletController
import MartletMetadata
import Testing

@testable import MartletRemoteStorage

/// The metadata knows an offset that no consumer of a deleted topic has passed.
@Suite struct DeletedPartitionTests {
    private let name = TopicPartition(topic: "orders", partition: 0)
    private let deletion: [MetadataRecord] = [
        .formatLevel(.newest), Samples.record(of: Samples.pointer(0..<100)),
        .topicRemoval(TopicRemovalRecord(topicId: Samples.topicID)),
    ]

    private func controller(after records: [MetadataRecord]) throws -> Controller {
        Controller(configuration: try BrokerConfiguration(ConfigurationInput()), image: Samples.image(records))
    }

    private func reporting(
        _ offset: Int64, of topicID: UUID = Samples.topicID, epoch: LeaderEpoch = 4, after records: [MetadataRecord]
    ) throws -> [MetadataRecord] {
        let partition = LedPartition(key: TopicIDPartition(topicID: topicID, partition: 0), leaderEpoch: epoch)
        let end = FinalLogEnd(name: name, partition: partition, offset: offset)
        return try records + controller(after: records).noteFinalEnds([end]).records
    }

    private func end(after records: [MetadataRecord]) -> Int64? {
        Samples.image(records).remote.deletedPartitions[name]?.endOffset
    }

    @Test func onlyTheLastLeaderReplacesTheEstimate() throws {
        let estimate = 100 + DeletedPartition.assumedGrowth
        #expect(try end(after: reporting(150, epoch: 3, after: deletion)) == estimate)
        #expect(try end(after: reporting(150, of: UUID(high: 9, low: 9), after: deletion)) == estimate)
        #expect(try end(after: reporting(200, after: deletion)) == 200)
    }

    @Test func aShorterTopicWithTheSameNameDoesNotLowerTheEnd() throws {
        let id = UUID(high: 9, low: 9)
        let state = try #require(Samples.image().topics[Samples.partition])
        var records = try reporting(200, after: deletion)
        records.append(.topic(TopicRecord(name: "orders", id: id)))
        records.append(.partition(PartitionRecord(topicId: id, partition: 0, state: state)))
        records.append(.topicRemoval(TopicRemovalRecord(topicId: id)))
        #expect(try end(after: reporting(5, of: id, after: records)) == 200)
    }

    @Test(arguments: [Int64(10), 11]) func theEndIsKeptWhileAPointMayHaveTheTopic(floor: Int64) throws {
        let point = Samples.name(round: 20, floor: floor)
        let noted = try controller(after: deletion).notePoint(point, in: Samples.storeID)
        let isKept = end(after: deletion + noted.records) != nil
        #expect(isKept == (floor == Samples.store().round))
    }

    @Test func aSnapshotHasTheEnd() throws {
        let image = Samples.image(try reporting(200, after: deletion))
        #expect(ClusterImage(replaying: image.snapshotRecords())?.remote == image.remote)
    }

    @Test func anEarlierFormatLevelStoresNothing() {
        #expect(end(after: [.formatLevel(.five)] + Array(deletion.dropFirst())) == nil)
    }
}
