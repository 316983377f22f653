import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletKafkaClientCore

/// Broker 2 leads both partitions and is the coordinator. The times are those of the scripted loop.
struct SilentBrokerTests {
    private final class Reader: ConsumerDelegate {
        var count = 0

        func consumer(_: Consumer, received _: ConsumedRecord, from _: TopicPartition) { count += 1 }
        func consumer(_: Consumer, reached _: Int64, end _: Int64, of _: TopicPartition) {}
        func consumer(_: Consumer, failed _: TopicPartition, with error: ClientError) { Issue.record(error) }
    }

    private let cluster = FakeCluster()
    private let client: Client
    private let first = TopicPartition(topic: "t", partition: 0)
    private let second = TopicPartition(topic: "t", partition: 1)

    init() {
        client = cluster.client()
        cluster.state.createTopic("t", partitions: 2)
        cluster.elect(2, for: first)
        cluster.elect(2, for: second)
        cluster.state.transactions.node = 2
    }

    /// A producer that has written "a" to both partitions.
    private func startProducer(_ change: (inout ProducerConfiguration) -> Void = { _ in }) -> Producer {
        var configuration = ProducerConfiguration()
        change(&configuration)
        let producer = Producer(client: client, configuration: configuration)
        if configuration.transactionalId != nil { producer.initTransactions { _ in } }
        cluster.loop.run(limit: .seconds(1))
        send("a", to: first, second, by: producer)
        return producer
    }

    private func send(_ value: String, to partitions: TopicPartition..., by producer: Producer) {
        for partition in partitions {
            producer.send(ProducerRecord(topic: "t", partition: partition.partition, value: value.bytes)) { result in
                if case .failure(let error) = result { Issue.record(error) }
            }
        }
        cluster.loop.run(limit: .milliseconds(300))
    }

    /// Makes the change 1.5 s from now, and returns whether `isDone` holds within 3 s from now.
    private func goesOn(after change: @escaping () -> Void, until isDone: () -> Bool) -> Bool {
        _ = cluster.loop.schedule(after: .milliseconds(1_500), change)
        return cluster.loop.run(limit: .seconds(3), until: isDone)
    }

    private func resumeBroker() {
        cluster[2].resume()
        cluster.loop.run(limit: .seconds(5))
    }

    @Test(arguments: [false, true]) func aRangeReaderTimesOutUnlessItWaitsForRecords(waitsForRecords: Bool) {
        cluster[2].pause()
        var failure: ClientError?
        let reader = RangeReader(
            [first: .unverified(0..<1)], client: client, waitsForRecords: waitsForRecords, visit: { _, _ in true },
            completion: { if case .failure(let error) = $0 { failure = error } })
        cluster.loop.run(limit: client.configuration.callTimeout + .seconds(1))
        #expect(failure?.code == (waitsForRecords ? nil : .timedOut))
        #expect(reader.rest == [first: 0..<1])
    }

    @Test func anIdempotentProducerGoesOnWithThePartitionThatMoved() {
        let producer = startProducer()
        cluster[2].pause()
        for value in ["b", "c", "d"] { send(value, to: first, second, by: producer) }
        #expect(goesOn(after: { cluster.elect(3, for: first) }, until: { cluster.state.values(first).count == 4 }))
        resumeBroker()
        #expect(cluster.state.values(first) == ["a", "b", "c", "d"])
        #expect(cluster.state.values(second) == ["a", "b", "c", "d"])
    }

    @Test func aProducerFollowsATopicThatADescriptionOfTheClusterMadeKnown() {
        client.describeCluster { _ in }
        let producer = startProducer()
        cluster[2].pause()
        send("b", to: first, by: producer)
        #expect(goesOn(after: { cluster.elect(3, for: first) }, until: { cluster.state.values(first).count == 2 }))
    }

    @Test func batchesThatFailTogetherBackOffOnlyOnce() {
        let producer = startProducer()
        cluster[2].pause()
        for value in ["b", "c", "d", "e", "f"] { send(value, to: first, by: producer) }
        cluster.elect(3, for: first)
        #expect(cluster.loop.run(limit: .milliseconds(750), until: { cluster.state.values(first).count == 6 }))
    }

    @Test(arguments: [false, true])
    func aProducerWithoutIdempotenceSendsNothingTwiceToTheSilentBroker(doBothMove: Bool) {
        let producer = startProducer { $0.isIdempotent = false }
        cluster[2].pause()
        for value in ["b", "c"] { send(value, to: first, second, by: producer) }
        let hasGoneOn = goesOn(
            after: {
                cluster.elect(3, for: first)
                if doBothMove { cluster.elect(1, for: second) }
            }, until: { cluster.state.values(first).count == 3 })
        #expect(hasGoneOn == doBothMove)
        resumeBroker()
        #expect(cluster.state.values(first) == ["a", "b", "c"])
        #expect(cluster.state.values(second) == ["a", "b", "c"])
    }

    @Test func aWriteThatWaitsForTheSilentFollowerHidesNoMove() {
        cluster.elect(3, for: second)
        let producer = startProducer()
        cluster[2].pause()
        cluster[3].delay = { $0 == .produce ? .seconds(10) : .zero }
        send("b", to: first, second, by: producer)
        #expect(goesOn(after: { cluster.elect(1, for: first) }, until: { cluster.state.values(first).count == 2 }))
        #expect(cluster[3].received.count { $0 == .produce } == 2)
    }

    @Test func aTransactionIsCommittedAtTheNewCoordinator() {
        let producer = startProducer { $0.transactionalId = "id" }
        cluster[2].pause()
        var isCommitted = false
        producer.commitTransaction { isCommitted = (try? $0.get()) != nil }
        #expect(goesOn(after: { cluster.state.transactions.node = 3 }, until: { isCommitted }))
        #expect(cluster.state.transactions.outcomes == [true])
    }

    @Test(arguments: [false, true]) func aConsumerGoesOnAtTheNewLeader(hasPosition: Bool) {
        let reader = Reader()
        let consumer = Consumer(client: client, configuration: ConsumerConfiguration())
        consumer.delegate = reader
        for partition in [first, second] { consumer.assign(partition, from: .earliest) }
        if hasPosition { cluster.loop.run(limit: .seconds(1)) }
        cluster[2].pause()
        let hasGoneOn = goesOn(
            after: {
                for partition in [first, second] { cluster.elect(3, for: partition) }
                cluster.state.append(letters: "a", to: first)
            }, until: { reader.count == 1 })
        #expect(hasGoneOn)
        withExtendedLifetime(consumer) { resumeBroker() }
        #expect(reader.count == 1)
    }

    @Test func aFetchThatWaitsForRecordsIsNotSilence() {
        var configuration = ConsumerConfiguration()
        configuration.maximumWait = .seconds(10)
        let consumer = Consumer(client: client, configuration: configuration)
        consumer.assign(first, from: .earliest)
        cluster.loop.run(limit: .seconds(1))
        let before = cluster.count(of: .metadata)
        withExtendedLifetime(consumer) { _ = cluster.loop.run(limit: .seconds(60)) }
        #expect(cluster.count(of: .fetch) > 1)
        #expect(cluster.count(of: .metadata) == before)
    }

    @Test func aSilentBootstrapServerIsPassedOverEvenForAChange() {
        cluster[2].pause()
        for seed in 1...10 as ClosedRange<UInt64> {
            let client = cluster.client(bootstrap: [2, 3], seed: seed)
            var isDone = false
            client.send(OffsetCommitRequest()) { isDone = (try? $0.get()) != nil }
            #expect(cluster.loop.run(limit: .milliseconds(1_500)) { isDone })
            client.close()
        }
        #expect(cluster[2].received.contains(.apiVersions))
    }

    /// A client whose requests for any broker go to broker 2.
    private func clientOfBroker2() -> Client {
        let client = cluster.client(bootstrap: [2])
        client.describeCluster { _ in client.describeCluster { _ in } }
        cluster.loop.run(limit: .seconds(1))
        return client
    }

    @Test func aQuestionGoesToAnotherBrokerAtOnceAndAChangeOnlyWhenItsBrokerHasLeft() {
        let client = clientOfBroker2()
        cluster[2].pause()
        var isAnswered = false
        var isChanged = false
        client.describeCluster { isAnswered = (try? $0.get()) != nil }
        client.send(OffsetCommitRequest()) { isChanged = (try? $0.get()) != nil }
        #expect(cluster.loop.run(limit: .seconds(2)) { isAnswered })
        #expect(!cluster.loop.run(limit: .seconds(2)) { isChanged })
        #expect(goesOn(after: { cluster.state.otherNodes[2] = nil }, until: { isChanged }))
    }

    @Test func aQuestionThatEveryBrokerAnswersSlowlyIsAnswered() {
        let client = clientOfBroker2()
        for id in 1...3 { cluster[id].delay = { $0 == .findCoordinator ? .seconds(5) : .zero } }
        var isAnswered = false
        client.send(FindCoordinatorRequest()) { isAnswered = (try? $0.get()) != nil }
        #expect(cluster.loop.run(limit: .seconds(30)) { isAnswered })
    }

    @Test func aSlowClusterGetsFewProbesAndNoRequestTwice() {
        let producer = startProducer { $0.isIdempotent = false }
        cluster[2].delay = { _ in .seconds(3) }
        let before = (produce: cluster.count(of: .produce), metadata: cluster.count(of: .metadata))
        for _ in 0..<100 {
            send("b", to: first, by: producer)
            cluster.loop.run(limit: .seconds(3))
        }
        #expect(cluster.count(of: .produce) - before.produce == 100)
        #expect((1...80).contains(cluster.count(of: .metadata) - before.metadata))
    }

    @Test func anAddressThatLeadsToAnotherBrokerIsTriedUntilItIsRight() {
        cluster.loop.brokers[cluster[2].endpoint] = cluster[3]
        let producer = startProducer()
        cluster.loop.run(limit: .seconds(5))
        #expect(cluster.count(of: .produce) == 0)
        cluster.loop.brokers[cluster[2].endpoint] = cluster[2]
        withExtendedLifetime(producer) { _ = cluster.loop.run(limit: .seconds(5)) }
        #expect(cluster.state.values(first) == ["a"])
    }

    @Test func anotherClusterAtTheSameAddressesIsFoundByTheBootstrapServers() {
        let client = clientOfBroker2()
        cluster.state.clusterID = "second"
        var isDone = false
        client.send(ApiVersionsRequest(), to: .node(3)) { isDone = (try? $0.get()) != nil }
        for link in cluster[2].links { link.drop("restart") }
        #expect(cluster.loop.run(limit: .seconds(5)) { isDone })
        #expect(client.metadata.clusterId == "second")
    }
}
