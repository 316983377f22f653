import MartletBytes
import MartletMetadata

@testable import MartletRemoteStorage

enum Samples {
    static let storeID = StoreID(0xA)
    static let topicID = UUID(high: 5, low: 0)
    static let partition = TopicIDPartition(topicID: topicID, partition: 0)

    static func store(round: Int64 = 10, fence: Int64 = 0) -> RemoteStore {
        var store = RemoteStore(id: storeID, url: "s3://bucket", creationTime: 1)
        store.round = round
        store.fence = fence
        return store
    }

    static func entry(
        _ offsets: Range<Int64>, _ kind: ManifestEntry.Kind = .extent, size: Int64 = 100, round: Int64 = 5,
        store: StoreID = storeID
    ) -> ManifestEntry {
        let object = RemoteObjectID(store: store, round: round, random: UInt64(offsets.lowerBound))
        return ManifestEntry(
            kind: kind, offsets: offsets, lastEpoch: 3, hasGaps: false, size: size,
            location: ObjectRange(object: object, bytes: 0..<Int(size), checksum: 7))
    }

    static func name(round: Int64, time: Int64 = 0, isComplete: Bool = true, floor: Int64 = 0) -> PointName {
        PointName(round: round, time: time, isComplete: isComplete, floor: floor, token: UInt64(round))
    }

    static func pointer(_ offsets: Range<Int64>) -> RemotePointer {
        var pointer = RemotePointer()
        pointer.offsets = offsets
        pointer.manifest = entry(offsets).location
        return pointer
    }

    /// A cluster with a running backup and the topic `orders`, whose one partition is in leader epoch 4.
    static func image(_ further: [MetadataRecord] = [], store: RemoteStore = store()) -> ClusterImage {
        let state = PartitionState(replicas: [1], directories: [.zero], inSyncReplicas: [1], leader: 1, leaderEpoch: 4)
        let records: [MetadataRecord] = [
            .topic(TopicRecord(name: "orders", id: topicID)),
            .partition(PartitionRecord(topicId: topicID, partition: 0, state: state)),
            .remote(.state(.running(store))),
        ]
        guard let image = ClusterImage(replaying: records + further) else {
            preconditionFailure("a record does not fit")
        }
        return image
    }

    static func record(of pointer: RemotePointer) -> MetadataRecord {
        .remote(.pointers([PointerChange(partition, to: pointer)]))
    }
}
