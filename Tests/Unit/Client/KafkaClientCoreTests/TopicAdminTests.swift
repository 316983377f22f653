import MartletAdminCore
import MartletKafkaClientCore
import MartletRuntime
import MartletScriptedLinks
import Testing

/// The times are those of the scripted loop.
struct TopicAdminTests {
    /// Kafka responds to CreateTopics and CreatePartitions before its brokers know of the change.
    @Test func newPartitionsAreAwaitedUntilTheBrokerKnowsThem() {
        let test = TestClient()
        test.client.describeCluster(topics: []) { _ in }
        test.loop.run(limit: .seconds(1))

        var isKnown = false
        test.client.admin.topics.awaitPartitions(of: "t", count: 2) { isKnown = true }
        #expect(!test.loop.run(limit: .milliseconds(300), until: { isKnown }))

        test.broker.createTopic("t", partitions: 1)
        #expect(!test.loop.run(limit: .milliseconds(300), until: { isKnown }))

        test.broker.createTopic("t", partitions: 2)
        #expect(test.loop.run(limit: .milliseconds(1_500), until: { isKnown }))
    }
}
