import MartletBytes
import MartletKafkaProtocol
import MartletPartitions
import MartletReplication
import MartletTestSupport
import Testing

@testable import MartletBrokerCore

struct FollowerSessionTests {
    private final class SilentPartition: PartitionPublisher {
        func subscribe(_ subscriber: any PartitionSubscriber) {}
        func unsubscribe(_ subscriber: any PartitionSubscriber) {}
    }

    @Test(arguments: [(5, -1), (6, 5)] as [(Int64, Int64)])
    func aFollowerThatRepeatsItsOffsetGetsTheHighWatermarkAgain(nextOffset: Int64, sent: Int64) {
        let context = FetchContext(id: 1, usesTopicIDs: false, isPrivileged: true, now: 0)
        let key = FetchKey(topicID: .zero, name: "t", partition: 0, isByID: false)
        func fetch(from offset: Int64) {
            let wanted = FetchPartition(index: 0, fetchOffset: offset, partitionMaxBytes: 1)
            context.update([FetchTarget(key: key, wanted: wanted)], forgotten: [])
        }
        fetch(from: 5)
        var reads: [PartitionRead] = []
        context.takeDirty(into: &reads)
        reads[0].interest.sentHighWatermark = 5
        fetch(from: nextOffset)
        #expect(reads[0].interest.sentHighWatermark == sent)
    }

    /// Or a high watermark that moves between the first read and the subscription would never be sent.
    @Test func aPartitionIsReadOnceMoreAfterItsSubscription() {
        let context = FetchContext(id: 1, usesTopicIDs: false, isPrivileged: true, now: 0)
        let key = FetchKey(topicID: .zero, name: "t", partition: 0, isByID: false)
        context.update(
            [FetchTarget(key: key, wanted: FetchPartition(index: 0, fetchOffset: 0, partitionMaxBytes: 1))],
            forgotten: [])
        let partition = SilentPartition()
        for expected in [1, 1, 0] {
            var reads: [PartitionRead] = []
            context.takeDirty(into: &reads)
            #expect(reads.count == expected)
            for read in reads { read.interest.subscribe(to: partition) }
        }
    }
}
