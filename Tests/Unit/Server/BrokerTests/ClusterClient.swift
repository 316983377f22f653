import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogModels
import MartletMetadata
import MartletRecords
import MartletRuntime
import Synchronization
import Testing

/// Asks the brokers of a simulated cluster, one request after the other.
final class ClusterClient {
    private typealias Job = @Sendable (Links) -> Void

    /// The connections, which live on the client's thread.
    private final class Links {
        let loop: any ClientLoop
        private var all: [Int: BrokerConnection] = [:]

        init(_ loop: any ClientLoop) { self.loop = loop }

        func link(to broker: Int) -> BrokerConnection {
            if let known = all[broker] { return known }
            let connection = BrokerConnection(
                endpoint: BrokerAddress(host: "10.0.0.\(broker)", port: 9092), loop: loop,
                configuration: .init(clientId: "client"), seed: 1)
            all[broker] = connection
            return connection
        }
    }

    struct NoResponse: Error {}

    /// What a fetch says of its only partition.
    struct Fetched: Sendable, Equatable {
        var error: ErrorCode
        var preferredReplica: Int32
        var highWatermark: Int64
        var recordBytes: Int
    }

    private let cluster: SimulatedCluster
    private let process: SimulatedProcess
    private let mailbox: Mailbox<Job>

    init(of cluster: SimulatedCluster) throws {
        self.cluster = cluster
        let process = cluster.simulation.makeProcess(
            "client", address: try #require(SocketAddress("10.0.1.1", port: 0)))
        self.process = process
        mailbox = try cluster.simulation.run(in: process) {
            let pool = try BlockingPool(name: "link-login", threads: 1)
            return try EventLoop.start(name: "client", receiving: Job.self) { shard, inbox in
                let links = Links(SocketClientLoop(eventLoop: shard, loginPool: pool, security: .plaintext))
                inbox.open { $0(links) }
            }
            .mailbox
        }
    }

    deinit { cluster.simulation.kill(process) }

    func call<Response: Sendable>(
        _ broker: Int, _ key: ApiKey, _ versions: ClosedRange<Int16>,
        encode: @escaping @Sendable (inout ByteWriter, Int16) throws(EncodeError) -> Void,
        decode: @escaping @Sendable (ReceivedResponse) throws -> Response
    ) throws -> Response {
        let response = Held<Result<Response, any Error>>()
        _ = cluster.simulation.run(in: process) {
            mailbox.post { links in
                links.link(to: broker).send(
                    OutgoingRequest(
                        apiKey: key, versions: versions, deadline: links.loop.now + .seconds(30), encode: encode,
                        complete: { received in response.put(Result { try decode(received.get()) }) }))
            }
        }
        cluster.wait { response.value != nil }
        guard let value = response.value else { throw NoResponse() }
        return try value.get()
    }

    func call<Request: KafkaRequest & Sendable>(
        _ broker: Int, _ request: Request, _ versions: ClosedRange<Int16>
    ) throws -> Request.Response where Request.Response: Sendable {
        try call(broker, Request.apiKey, versions) { (writer, version) throws(EncodeError) in
            try request.encode(into: &writer, version: version)
        } decode: { received in
            var cursor = ByteCursor(received.body)
            return try Request.Response(from: &cursor, version: received.version)
        }
    }

    /// Sends a request, and does not wait for its response.
    func send<Request: KafkaRequest & Sendable>(_ request: Request, to broker: Int, versions: ClosedRange<Int16>) {
        _ = cluster.simulation.run(in: process) {
            mailbox.post { links in
                links.link(to: broker).send(
                    OutgoingRequest(
                        apiKey: Request.apiKey, versions: versions, deadline: links.loop.now + .seconds(30),
                        encode: { (writer, version) throws(EncodeError) in
                            try request.encode(into: &writer, version: version)
                        },
                        complete: { _ in }))
            }
        }
    }

    /// Creates a topic with one partition.
    func createTopic(_ name: String = "t", on brokers: [Int32], settings: [String: String] = [:]) throws {
        var topic = CreateTopicsRequest.CreatableTopic()
        topic.name = name
        (topic.numPartitions, topic.replicationFactor) = (-1, -1)
        topic.assignments = [.init()]
        topic.assignments[0].brokerIds = brokers
        topic.configs = settings.map { setting in
            var config = CreateTopicsRequest.CreatableTopicConfig()
            (config.name, config.value) = (setting.key, setting.value)
            return config
        }
        var request = CreateTopicsRequest()
        request.topics = [topic]
        request.timeoutMs = 10_000
        #expect(try call(1, request, 5...7).topics.map(\.errorCode) == [.none])
    }

    /// Who leads the topic `t`, as a broker tells clients.
    func leader(accordingTo broker: Int) throws -> Int32 {
        var topic = MetadataRequest.MetadataRequestTopic()
        topic.name = "t"
        var request = MetadataRequest()
        request.topics = [topic]
        return try #require(try call(broker, request, 9...9).topics.first?.partitions.first?.leaderId)
    }

    /// Moves the partition of the topic `t`, and waits until the given brokers have it and no others.
    /// - Returns: how many milliseconds it took.
    @discardableResult
    func move(to replicas: [Int32]) throws -> Int64 {
        try beginMove(to: replicas)
        let wanted = replicas.map { NodeID($0) }
        return cluster.wait {
            guard let state = cluster.partition("t"), !state.isReassigning else { return false }
            return state.replicas == wanted && Set(state.inSyncReplicas) == Set(wanted)
        }
    }

    func beginMove(to replicas: [Int32]) throws {
        var partition = AlterPartitionReassignmentsRequest.ReassignablePartition()
        partition.replicas = replicas
        var topic = AlterPartitionReassignmentsRequest.ReassignableTopic()
        (topic.name, topic.partitions) = ("t", [partition])
        var request = AlterPartitionReassignmentsRequest()
        request.topics = [topic]
        #expect(try call(1, request, 0...0).responses.flatMap(\.partitions).map(\.errorCode) == [.none])
    }

    /// Sends one record to the topic `t`. By default all in-sync replicas have it when this returns.
    func produce(_ value: [UInt8] = [1, 2, 3], to broker: Int, acks: Int16 = -1) throws -> ErrorCode {
        try produce(batch: WireClient.batch(value), to: broker, acks: acks)
    }

    func produce(batch: [UInt8], to broker: Int, acks: Int16 = -1) throws -> ErrorCode {
        try call(broker, .produce, 9...12) { (writer, version) throws(EncodeError) in
            var request = try ProduceRequestWriter(
                version: version, acks: acks, timeoutMs: 10_000, topicCount: 1, into: &writer)
            try request.beginTopic(name: "t", topicId: .zero, partitionCount: 1, into: &writer)
            batch.withUnsafeBytes { request.partition(0, records: $0, into: &writer) }
            request.endTopic(into: &writer)
            request.end(into: &writer)
        } decode: { received in
            for topic in try ProduceResponseView(received.body, version: received.version).topics {
                for partition in topic.partitions { return partition.errorCode }
            }
            throw NoResponse()
        }
    }

    /// The keys of all records of the topic `t` that a broker serves.
    func keys(of broker: Int) throws -> Set<String> {
        var (keys, offset) = (Set<String>(), Int64(0))
        while true {
            let batches = try fetch(from: offset, of: broker) { partition in
                var (views, found) = (RecordBatches(partition.records ?? .init(start: nil, count: 0)), [StoredBatch]())
                while let batch = try views.next() { found.append(try StoredBatch(batch)) }
                return found
            }
            guard let last = batches.last else { return keys }
            keys.formUnion(batches.flatMap(\.records).compactMap(\.key))
            offset = last.header.nextOffset
        }
    }

    /// - Parameter wait: how long the fetch waits for a record, in milliseconds.
    func fetch(
        from offset: Int64, of broker: Int, rack: String = "", version: Int16 = 12, wait: Int32 = 0
    ) throws -> Fetched {
        try fetch(from: offset, of: broker, rack: rack, version: version, wait: wait) { partition in
            Fetched(
                error: partition.header.errorCode, preferredReplica: partition.header.preferredReadReplica,
                highWatermark: partition.header.highWatermark, recordBytes: partition.records?.count ?? 0)
        }
    }

    private func fetch<Response: Sendable>(
        from offset: Int64, of broker: Int, rack: String = "", version: Int16 = 12, wait: Int32 = 0,
        _ read: @escaping @Sendable (FetchResponseView.Partition) throws -> Response
    ) throws -> Response {
        try call(broker, .fetch, version...version) { (writer, version) throws(EncodeError) in
            var parameters = FetchParameters()
            (parameters.maxWaitMs, parameters.minBytes, parameters.maxBytes) = (wait, 1, 1 << 20)
            var request = try FetchRequestWriter(version: version, parameters: parameters, topicCount: 1, into: &writer)
            try request.beginTopic(name: "t", topicId: .zero, partitionCount: 1, into: &writer)
            request.partition(
                FetchPartition(index: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20), into: &writer)
            request.endTopic(into: &writer)
            try request.beginForgottenTopics(count: 0, into: &writer)
            try request.end(rackId: rack, into: &writer)
        } decode: { received in
            for topic in try FetchResponseView(received.body, version: received.version).topics {
                for partition in topic.partitions { return try read(partition) }
            }
            throw NoResponse()
        }
    }
}

/// Takes what a callback on another thread is given.
private final class Held<Value: Sendable>: Sendable {
    private let held = Mutex<Value?>(nil)
    var value: Value? { held.withLock { $0 } }
    func put(_ value: Value) { held.withLock { $0 = value } }
}
