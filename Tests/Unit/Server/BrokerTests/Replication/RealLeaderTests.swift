import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletRecords
import MartletRuntime
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore
@testable import MartletControlPlane
@testable import MartletPartitions

/// A follower that replicates from a real broker.
@Suite struct RealLeaderTests {
    /// Notes which batches it is sent.
    private final class Copy: FollowedPartition {
        let id: TopicPartition
        let topicID: UUID
        private let loop: EventLoop
        private let stored: @Sendable (_ partition: Int32, _ baseOffsets: [Int64]) -> Void
        private var baseOffsets: [Int64] = []
        private var position = RealLeaderTests.position(0)

        init(
            _ id: TopicPartition, _ topicID: UUID, _ loop: EventLoop,
            stored: @escaping @Sendable (_ partition: Int32, _ baseOffsets: [Int64]) -> Void
        ) {
            (self.id, self.topicID, self.loop, self.stored) = (id, topicID, loop, stored)
        }

        var followPosition: FollowPosition { position }

        func end(ofLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? { nil }

        func follow(
            records: UnsafeMutableRawBufferPointer, fetchOffset: Int64, completion: @escaping (Bool) -> Void
        ) throws(FollowRefusal) {
            var rest = UnsafeRawBufferPointer(records)
            while let header = try? RecordBatchHeader(rest), header.totalSize <= rest.count {
                baseOffsets.append(header.baseOffset)
                position = RealLeaderTests.position(header.nextOffset)
                rest = UnsafeRawBufferPointer(rebasing: rest[header.totalSize...])
            }
            loop.perform { [self] in
                completion(true)
                if !baseOffsets.isEmpty { stored(id.partition, baseOffsets) }
            }
        }

        func leaderAdvanced(highWatermark: Int64, logStartOffset: Int64) {}
        func truncate(to offset: Int64, completion: @escaping (Bool) -> Void) { completion(false) }
        func restart(at offset: Int64, completion: @escaping (Bool) -> Void) { completion(false) }
    }

    private static func position(_ offset: Int64) -> FollowPosition {
        FollowPosition(
            offset: offset, lastEpoch: offset > 0 ? 0 : .unknown, leaderEpoch: 0, logStartOffset: 0, highWatermark: 0)
    }

    @Test func batchesAreCopiedAndNothingWaitsForALongPoll() throws {
        let directory = try TemporaryDirectory()
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://127.0.0.1:0"), .init(key: "log.dirs", value: directory.path),
            .init(key: "martlet.shards", value: "2"),
        ]
        let server = try BrokerServer.start(BrokerConfiguration(input))
        defer { server.stop() }
        let port = try #require(server.endpoints.first).port
        let client = try WireClient(port: port)
        let registered = try Rendezvous<Bool>()
        server.broker.control.post(
            .decide { decisions in
                var follower = BrokerRegistration(
                    brokerId: 9, incarnationId: UUID(high: 9, low: 9), endpoints: [], logDirectories: [])
                follower.isFenced = true
                (decisions as? ControllerEventManager)?.register(follower) { _ in registered.put(true) }
            })
        #expect(registered.wait() == true)
        try client.createTopic("t", partitions: 2, replicas: [1, 9])
        let found = try Rendezvous<UUID?>()
        server.broker.shards[0].post(.call { found.put($0.partitions.topics["t"]?.id) })
        let topicID = try #require(found.wait())
        for partition in [0, 0, 1] as [Int32] {
            #expect(try client.produce([1], to: "t", partition: partition).error == .none)
        }

        let image = try ReplicaFetcherManagerTests.image(at: [BrokerAddress(host: "127.0.0.1", port: port)])
        let pool = try BlockingPool(name: "link-login", threads: 1)
        let (before, after, other) = (try Rendezvous<[Int64]>(), try Rendezvous<[Int64]>(), try Rendezvous<[Int64]>())
        let (follower, partitions) = try EventLoop.start(name: "follower", receiving: Int32.self) { loop, inbox in
            var plan = FetchPlan.Settings()
            // The leader responds to a fetch without records only if something else comes.
            plan.maximumWait = .seconds(3_600)
            let manager = ReplicaFetcherManager(
                ReplicaFetcher.Environment(
                    loop: SocketClientLoop(eventLoop: loop, loginPool: pool, security: .plaintext),
                    cluster: ClusterIdentity(), node: 9, plan: plan,
                    requestTimeout: .seconds(20)),
                listeners: InterBrokerListeners(chosen: nil, own: ["BROKERS"]))
            manager.update(image)
            inbox.open { partition in
                let copy = Copy(TopicPartition(topic: "t", partition: partition), topicID, loop) { partition, offsets in
                    if partition == 1 { return other.put(offsets) }
                    if offsets.count == 2 { before.put(offsets) }
                    if offsets.count == 3 { after.put(offsets) }
                }
                manager.becameFollower(copy, of: 2)
            }
        }
        defer {
            follower.stop()
            follower.join()
        }
        partitions.post(0)
        #expect(before.wait(within: .seconds(60)) == [0, 1])
        #expect(try client.produce([2], to: "t").error == .none)
        #expect(after.wait(within: .seconds(60)) == [0, 1, 2])
        partitions.post(1)
        #expect(other.wait(within: .seconds(60)) == [0])
    }
}
