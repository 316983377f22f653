import MartletBytes
import Testing

@testable import MartletBrokerCore
@testable import MartletPartitions
@testable import MartletReplication
@testable import MartletRuntime

@Suite struct PartitionRelayTests {
    /// A read of another shard ends while the partition gets a new leader epoch.
    @Test func aSubscriptionThatCrossesTheEndOfItsRelayDoesNotSilenceTheNextOne() throws {
        let (thread, notified) = (try HostThread(), try Rendezvous<Int>())
        thread.run { host in
            let mesh = ShardMesh<PartitionRelays>(index: 0, loop: host.resources.loop)
            let messages = host.resources.loop.makeMailbox(of: ShardCall<PartitionRelays>.self) { _ in }
            let (relays, fetch) = (PartitionRelays(host: host, peers: mesh.peers { $0 }), Subscriber())
            mesh.connect(relays, mailboxes: [messages])
            let feed = host.topics.hosted(HostThread.topicID, 0)?.replica.consumers
            let key = RelayKey(
                partition: TopicIDPartition(topicID: HostThread.topicID, partition: 0),
                options: FetchOptions(version: 12, readsCommitted: false))
            func publisher(seen end: Int64) -> any PartitionPublisher {
                defer { messages.deliver(to: relays) }
                return relays.publisher(of: key, on: 0, seen: PartitionMarks(end: end, logStartOffset: 0))
            }

            publisher(seen: 0).subscribe(fetch)
            feed?.endAll()
            feed?.moved(to: 1, bytes: 10)
            _ = publisher(seen: 1)
            publisher(seen: 1).subscribe(fetch)
            feed?.moved(to: 2, bytes: 20)
            messages.deliver(to: relays)
            withExtendedLifetime((mesh, relays)) { feed?.endAll() }
            notified.put(fetch.newestBytes)
        }
        #expect(notified.wait() == 20)
    }

    /// A fetch that has read a partition subscribes only when its other reads have ended.
    @Test func aLaterSubscriberCanSeeThatTheEpochOrTheLogHasChanged() throws {
        let thread = try HostThread()
        let generations: [Int] = try thread.wait { hosted, reply in
            var generations = [hosted.replica.consumers.generation]
            _ = hosted.apply(
                ReplicaAssignment(role: .follower(of: 2), leaderEpoch: 1, replicas: [2, 1], inSyncReplicas: [2, 1]))
            generations.append(hosted.replica.consumers.generation)
            hosted.replica.logWasCut()
            generations.append(hosted.replica.consumers.generation)
            reply(generations)
        }
        #expect(Set(generations).count == 3)
    }
}

extension Mailbox<ShardCall<PartitionRelays>> {
    /// Runs the waiting messages, and those that they cause, before the event loop gets to them.
    fileprivate func deliver(to relays: PartitionRelays) {
        var messages: [Message]
        repeat {
            messages = []
            queue.drain(into: &messages)
            for message in messages { message.body(relays) }
        } while !messages.isEmpty
    }
}

private final class Subscriber: PartitionSubscriber {
    var subscriberIndex = 0
    var newestBytes = 0

    func partitionMoved(bytes: Int) { newestBytes = bytes }
    func partitionClosed() {}
}
