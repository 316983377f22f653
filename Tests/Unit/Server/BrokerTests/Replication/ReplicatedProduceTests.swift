import MartletBytes
import MartletConfiguration
import MartletEtcdModels
import MartletFiles
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletSimulatedDisk
import MartletSimulator
import Synchronization
import Testing

@testable import MartletBroker

/// Three brokers that share an etcd, and a producer that waits for all in-sync replicas.
@Suite struct ReplicatedProduceTests {
    private final class Responses: Sendable {
        private let held = Mutex<[ErrorCode]>([])
        var all: [ErrorCode] { held.withLock { $0 } }
        func add(_ error: ErrorCode) { held.withLock { $0.append(error) } }
    }

    private static func send(
        _ connection: BrokerConnection, _ loop: any ClientLoop, _ key: ApiKey, _ versions: ClosedRange<Int16>,
        _ encode: @escaping (inout ByteWriter, Int16) throws(EncodeError) -> Void,
        completion: @escaping (ReceivedResponse?) -> Void
    ) {
        connection.send(
            OutgoingRequest(
                apiKey: key, versions: versions, deadline: loop.now + .seconds(30), encode: encode,
                complete: { completion(try? $0.get()) }))
    }

    private static func produce(_ connection: BrokerConnection, _ loop: any ClientLoop, _ responses: Responses) {
        let batch = WireClient.batch([1, 2, 3])
        send(connection, loop, .produce, 9...12) { (writer, version) throws(EncodeError) in
            var request = try ProduceRequestWriter(
                version: version, acks: -1, timeoutMs: 10_000, topicCount: 1, into: &writer)
            try request.beginTopic(name: "t", topicId: .zero, partitionCount: 1, into: &writer)
            batch.withUnsafeBytes { request.partition(0, records: $0, into: &writer) }
            request.endTopic(into: &writer)
            request.end(into: &writer)
        } completion: { received in
            let response = received.flatMap { try? ProduceResponseView($0.body, version: $0.version) }
            for topic in response.map({ Array($0.topics) }) ?? [] {
                for partition in topic.partitions { responses.add(partition.errorCode) }
            }
            produce(connection, loop, responses)
        }
    }

    @Test func producingGoesOnWhenTheLeaderDies() throws {
        let simulation = Simulation(seed: 1)
        let etcd = SimulatedEtcd()
        var brokers: [SimulatedBroker] = []
        func wait(_ condition: () -> Bool) {
            let end = simulation.now + .seconds(60)
            while !condition() {
                guard simulation.now < end, simulation.step() else {
                    Issue.record("it does not happen")
                    return
                }
            }
        }
        for id in 1...3 {
            var input = ConfigurationInput()
            input.arguments = [
                .init(key: "node.id", value: "\(id)"), .init(key: "listeners", value: "PLAINTEXT://10.0.0.\(id):9092"),
                .init(key: "log.dirs", value: "/data"), .init(key: "martlet.shards", value: "1"),
                .init(key: "martlet.metadata.store", value: "etcd://etcd:2379/test"),
            ]
            let broker = try SimulatedBroker(
                BrokerConfiguration(input), at: try #require(SocketAddress("10.0.0.\(id)", port: 0)),
                on: SimulatedFileSystem(seed: UInt64(id)), in: simulation, etcd: etcd)
            brokers.append(broker)
            wait { broker.started != nil }
        }
        wait { etcd.image(of: "test").brokers.values.count { !$0.isFenced } == 3 }
        func partition() -> PartitionState? { etcd.image(of: "test").topics["t"]?.partitions.first }
        let responses = Responses()
        let first = try startProducer(in: simulation, broker: 1, createsTopic: true, responses)
        wait { responses.all.count { $0 == .none } >= 20 }
        #expect(responses.all.allSatisfy { $0 == .none }, "\(responses.all.prefix(30))")
        #expect(partition()?.inSyncReplicas.count == 3)

        // What the followers have is enough to go on with.
        brokers[0].kill()
        simulation.kill(first)
        wait { [2, 3].contains(partition()?.leader) }
        let leader = try #require(partition()?.leader.rawValue)
        let later = Responses()
        let second = try startProducer(in: simulation, broker: Int(leader), createsTopic: false, later)
        wait { later.all.count { $0 == .none } >= 20 }
        #expect(partition()?.inSyncReplicas.sorted() == [2, 3])
        for broker in brokers[1...] { broker.kill() }
        simulation.kill(second)
    }

    private func startProducer(
        in simulation: Simulation, broker: Int, createsTopic: Bool, _ responses: Responses
    ) throws -> SimulatedProcess {
        let client = simulation.makeProcess("client", address: try #require(SocketAddress("10.0.1.\(broker)", port: 0)))
        _ = try simulation.run(in: client) {
            let pool = try BlockingPool(name: "link-login", threads: 1)
            return try EventLoop.start(name: "client") { shard in
                let loop = SocketClientLoop(eventLoop: shard, loginPool: pool, security: .plaintext)
                let connection = BrokerConnection(
                    endpoint: BrokerAddress(host: "10.0.0.\(broker)", port: 9092), loop: loop,
                    configuration: .init(clientId: "producer"), seed: 1)
                guard createsTopic else { return ReplicatedProduceTests.produce(connection, loop, responses) }
                var topic = CreateTopicsRequest.CreatableTopic()
                topic.name = "t"
                (topic.numPartitions, topic.replicationFactor) = (-1, -1)
                topic.assignments = [.init()]
                topic.assignments[0].brokerIds = [1, 2, 3]
                var request = CreateTopicsRequest()
                request.topics = [topic]
                request.timeoutMs = 10_000
                ReplicatedProduceTests.send(connection, loop, .createTopics, 5...7) {
                    (writer, version) throws(EncodeError) in
                    try request.encode(into: &writer, version: version)
                } completion: { _ in
                    ReplicatedProduceTests.produce(connection, loop, responses)
                }
            }
        }
        return client
    }
}
