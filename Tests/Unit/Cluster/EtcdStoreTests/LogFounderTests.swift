import MartletBytes
import MartletEtcdModels
import MartletFiles
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletEtcdStore

/// The log of a broker that was alone begins only once in etcd, and no other log can begin in its place.
@Suite struct LogFounderTests {
    private static func image(topic: String) throws -> ClusterImage {
        var delta = ClusterDelta(base: .empty)
        try delta.replay(
            MetadataBatch(
                firstOffset: 0, controllerEpoch: 3, time: 0,
                records: [.topic(TopicRecord(name: topic, id: UUID(high: 1, low: 1)))]))
        return delta.image
    }

    private func founder(_ etcd: SimulatedEtcd, _ cluster: String, _ id: UInt64) -> LogFounder {
        let client = etcd.makeImmediateClient()
        return LogFounder(
            client, timers: client, random: SeededGenerator(seed: id), prefix: "/martlet/a/", clusterID: cluster,
            id: ProposalID(UUID(high: 0, low: id)), partSize: 8)
    }

    @Test func aLogIsFoundedOnce() throws {
        let etcd = SimulatedEtcd()
        var outcomes: [Result<AppliedEntry, LogFounder.Problem>] = []
        founder(etcd, "c", 1).found(with: try Self.image(topic: "t")) { outcomes.append($0) }
        // The same move, after a crash.
        founder(etcd, "c", 1).found(with: try Self.image(topic: "other")) { outcomes.append($0) }
        let entry = AppliedEntry(
            id: ProposalID(UUID(high: 0, low: 1)), position: MetadataPosition(offset: 0, controllerEpoch: 3))
        #expect(outcomes == [.success(entry), .success(entry)])
        #expect(etcd.image(of: "a") == (try Self.image(topic: "t")))
        founder(etcd, "c", 2).found(with: try Self.image(topic: "t")) { outcomes.append($0) }
        founder(etcd, "d", 3).found(with: try Self.image(topic: "t")) { outcomes.append($0) }
        #expect(outcomes.suffix(2) == [.failure(.otherLog), .failure(.taken(clusterID: "c"))])
    }

    @Test func noOtherLogBeginsInAReservedPlace() throws {
        let etcd = SimulatedEtcd()
        var problem: LogFounder.Problem?
        founder(etcd, "c", 1).reserve { problem = $0 }
        #expect(problem == nil)
        let client = etcd.makeImmediateClient()
        let other = EtcdMetadataLog(
            client, timers: client, random: SeededGenerator(seed: 9), settings: .init(prefix: "/martlet/a/"))
        other.follow({ _ in }, caughtUp: {})
        var outcome: ProposalOutcome?
        other.propose([.topic(TopicRecord(name: "x", id: UUID(high: 2, low: 2)))], behind: .none, now: 0) {
            outcome = $0
        }
        #expect(outcome == nil)
        var entry: AppliedEntry?
        founder(etcd, "c", 1).found(with: try Self.image(topic: "t")) { entry = try? $0.get() }
        #expect(entry != nil)
        #expect(etcd.image(of: "a") == (try Self.image(topic: "t")))
    }
}
