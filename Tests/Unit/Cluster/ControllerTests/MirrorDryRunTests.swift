import MartletBytes
import MartletKafkaMessages
import MartletMetadata
import MartletMirrorController
import MartletMirroring
import Testing

@testable import MartletController

struct MirrorDryRunTests {
    @Test func aDryRunSaysWhatTheFirstRoundDoes() throws {
        var cluster = try TestCluster(brokers: 1)
        let settings = try MirrorSettings(["bootstrap.servers": "a:1", "topics": "*"])
        var survey = SourceSnapshot(sourceCluster: "there", targetCluster: "here")
        survey.topics = [("a.b", 1), ("a_b", 1), ("huge", 10_001)].map { (name: String, partitions: Int32) in
            SourceTopic(name: name, id: UUID(high: 1, low: 2), partitionCount: partitions, replicationFactor: 1)
        }
        let predicted = cluster.controller.dryRun(mirror: "m", settings, with: survey, using: &cluster.random)
        #expect(predicted.problem == nil && predicted.topics.map(\.name) == ["a.b"])
        #expect(predicted.remarks.count == 2)
        #expect(predicted.remarks.last == "topic huge is not mirrored: it has more than 10000 partitions")

        try cluster.take(cluster.controller.changeMirror(MirrorCommand(.create, "m", settings: settings.texts)).records)
        let round = cluster.controller.align(mirror: "m", with: survey, using: &cluster.random)
        #expect(round.reply.remarks == predicted.remarks)
        let again = cluster.controller.dryRun(mirror: "m", settings, with: survey, using: &cluster.random)
        #expect(again.problem == "A mirror named m exists already.")
    }
}
