import MartletBytes
import MartletMetadata
import MartletRuntime
import Testing

@testable import MartletPartitions

/// Other brokers take over a partition, and it comes back.
@Suite struct ReturningReplicaTests {
    private let host: HostThread

    init() throws { host = try HostThread() }

    /// Applies changes one after the other without a pause.
    ///
    /// - Returns: whether the partition is open when the last one has been applied.
    private func apply(_ metadata: [MetadataSnapshot]) throws -> Bool {
        var image = try ClusterDelta(base: .empty, snapshot: HostThread.metadata(replicas: [2, 1])).image
        let changes = try metadata.map { snapshot in
            let change = try ClusterDelta(base: image, snapshot: snapshot)
            image = change.image
            return change
        }
        let isOpen = try Rendezvous<Bool>()
        host.run { host in
            for change in changes.dropLast() { host.apply(change) {} }
            host.apply(changes[changes.count - 1]) { isOpen.put(host.topics.hosted(HostThread.topicID, 0) != nil) }
        }
        return isOpen.wait()
    }

    @Test func itIsOpenedWhenItsOldFilesAreOutOfUse() throws {
        #expect(try apply([HostThread.metadata(replicas: [2, 3]), HostThread.metadata(replicas: [2, 1])]))
    }

    @Test func itIsNotServedIfItIsRemovedWhileItsLogIsOpened() throws {
        let away = try ClusterDelta(
            base: ClusterDelta(base: .empty, snapshot: HostThread.metadata(replicas: [2, 1])).image,
            snapshot: HostThread.metadata(replicas: [2, 3]))
        let back = try ClusterDelta(base: away.image, snapshot: HostThread.metadata(replicas: [2, 1]))
        let awayAgain = try ClusterDelta(base: back.image, snapshot: HostThread.metadata(replicas: [2, 3]))
        let isServed = try Rendezvous<Bool>()
        host.run { host in
            host.apply(away) {
                host.apply(back) {}
                Self.whenOpening(on: host) {
                    host.apply(awayAgain) { isServed.put(host.topics.hosted(HostThread.topicID, 0) != nil) }
                }
            }
        }
        #expect(!isServed.wait())
    }

    /// Runs an action at the end of the tick in which the pool is given the partition's log.
    private static func whenOpening(on host: PartitionHost, _ action: @escaping () -> Void) {
        var pending: (() -> Void)? = action
        host.resources.loop.onEndOfTick {
            guard host.roster[TopicIDPartition(topicID: HostThread.topicID, partition: 0)]?.state == .opening else {
                return
            }
            pending.take()?()
        }
    }

    @Test func itChangesOnOtherBrokersWhileItIsRemoved() throws {
        let changes = ([0, 1, 2] as [LeaderEpoch]).map { HostThread.metadata(replicas: [2, 3], leaderEpoch: $0) }
        #expect(try !apply(changes))
    }

    @Test func itsTopicIsDeletedWhileItIsRemoved() throws {
        #expect(
            try !apply([
                HostThread.metadata(replicas: [2, 3]),
                MetadataSnapshot(position: MetadataPosition(offset: 1, controllerEpoch: 0), records: []),
            ]))
    }
}
