import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMirroring
import MartletModelSupport
import MartletRuntime
import MartletServerAdmin

/// Martlet's own client in a process of the simulation, with calls that step the simulation until they have a result.
final class SiteClient {
    /// What lives on the client's thread.
    final class Links {
        unowned let eventLoop: EventLoop
        let loop: SocketClientLoop
        let client: Client
        private var direct: [Int32: BrokerConnection] = [:]

        init(_ shard: EventLoop, _ loginPool: BlockingPool, bootstrap: [Int], seed: UInt64) {
            eventLoop = shard
            loop = SocketClientLoop(eventLoop: shard, loginPool: loginPool, security: .plaintext)
            var configuration = ClientConfiguration(
                bootstrapServers: bootstrap.map { Links.address(of: Int32($0)) }, clientId: "workload")
            (configuration.requestTimeout, configuration.callTimeout) = (.seconds(3), .seconds(5))
            (configuration.connectTimeout, configuration.allowAutoTopicCreation) = (.seconds(1), false)
            client = Client(loop: loop, configuration: configuration, seed: seed)
        }

        func connection(to broker: Int32) -> BrokerConnection {
            if let known = direct[broker] { return known }
            let connection = BrokerConnection(
                endpoint: Links.address(of: broker), loop: loop, configuration: .init(clientId: "reader"), seed: 1)
            direct[broker] = connection
            return connection
        }

        static func address(of broker: Int32) -> BrokerAddress {
            BrokerAddress(host: "10.0.0.\(broker)", port: 9092)
        }
    }

    typealias Job = @Sendable (Links) -> Void
    typealias Call<Value> = @Sendable (Links, @escaping (Result<Value, ClientError>) -> Void) -> Void

    private let driver: SimulationDriver
    private let process: SimulatedProcess
    private let mailbox: Mailbox<Job>

    init(on machine: Int, bootstrap: [Int], _ driver: SimulationDriver, seed: UInt64) throws {
        self.driver = driver
        let process = driver.simulation.makeProcess("client", address: try ClusterMember.address(machine))
        self.process = process
        mailbox = try driver.simulation.run(in: process) {
            let loginPool = try BlockingPool(name: "link-login", threads: 1)
            return try EventLoop.start(name: "client", receiving: Job.self) { shard, inbox in
                let links = Links(shard, loginPool, bootstrap: bootstrap, seed: seed)
                inbox.open { $0(links) }
            }
            .mailbox
        }
    }

    func post(_ job: @escaping Job) { driver.simulation.run(in: process) { _ = mailbox.post(job) } }

    func kill() { driver.simulation.kill(process) }

    /// - Throws: `NotYet` if the call fails. It may have had its effect all the same.
    @discardableResult
    func call<Value: Sendable>(within timeout: Interval = .seconds(60), _ call: @escaping Call<Value>) throws -> Value {
        try outcome(within: timeout, of: call).mapError { NotYet($0.message) }.get()
    }

    private func outcome<Value: Sendable>(
        within timeout: Interval = .seconds(60), of call: @escaping Call<Value>
    ) throws -> Result<Value, ClientError> {
        let result = Shared<Result<Value, ClientError>?>(nil)
        post { links in call(links) { outcome in result.change { $0 = outcome } } }
        guard try driver.wait(atMost: timeout, until: { result.change { $0 != nil } }),
            let outcome = result.change({ $0 })
        else { throw ModelFailure("client: a call does not end within its timeout") }
        return outcome
    }

    /// Every partition, as some broker describes it.
    func partitions() throws -> [TopicPartition: MetadataResponse.MetadataResponsePartition] {
        let response: MetadataResponse = try call { links, done in
            var request = MetadataRequest()
            request.topics = nil
            links.client.send(request, completion: done)
        }
        let all = response.topics.flatMap { topic in
            topic.partitions.map { (TopicPartition(topic: topic.name ?? "", partition: $0.partitionIndex), $0) }
        }
        return Dictionary(uniqueKeysWithValues: all)
    }

    /// From the log's start to its high watermark.
    func bounds(of partition: TopicPartition) throws -> Range<Int64> {
        try call { links, done in
            links.client.bounds(of: [partition]) { done($0.map { $0[partition] ?? 0..<0 }) }
        }
    }

    /// Of one replica, which need not be the leader.
    ///
    /// - Parameter isLocal: whether the start of its disk is wanted, which differs for a tiered topic.
    func logStartOffset(of partition: TopicPartition, on broker: Int32, isLocal: Bool = false) throws -> Int64 {
        let debuggingReplica: Int32 = -2
        let earliest: Int64 = isLocal ? -4 : -2
        let response: ListOffsetsResponse = try call { links, done in
            var row = ListOffsetsRequest.ListOffsetsPartition()
            (row.partitionIndex, row.timestamp) = (partition.partition, earliest)
            var topic = ListOffsetsRequest.ListOffsetsTopic()
            (topic.name, topic.partitions) = (partition.topic, [row])
            var request = ListOffsetsRequest()
            (request.replicaId, request.topics) = (debuggingReplica, [topic])
            links.client.send(request, to: .node(broker), completion: done)
        }
        let rows = response.topics.flatMap(\.partitions)
        guard let row = rows.first, row.errorCode == .none else {
            throw NotYet("\(partition) on broker \(broker): \(rows.map { $0.errorCode })")
        }
        return row.offset
    }

    func createTopic(_ topic: NewTopic) throws {
        try call { links, done in links.client.admin.topics.create([topic]) { done($0[0].result.map { _ in }) } }
    }

    func set(_ name: String, _ value: String?, of owner: SettingsOwner) throws {
        try call {
            $0.client.admin.settings.alter(of: owner, [SettingOverride(name: name, value: value)], completion: $1)
        }
    }

    /// Begins a reassignment.
    func move(_ partition: TopicPartition, to replicas: [Int32]) throws {
        try call { links, done in
            links.client.admin.reassignments.alter([partition: replicas]) {
                done($0.flatMap(\.combined))
            }
        }
    }

    func deleteRecords(of partition: TopicPartition, before offset: Int64) throws {
        let moves = [OffsetMove(partition, to: offset)]
        let trimmed: Result<Void, ClientError> = try outcome { $0.client.admin.topics.trim(by: moves, completion: $1) }
        guard case .failure(let error) = trimmed else { return }
        // No fault excuses a response without its results.
        if error.code == .malformedResponse { throw ModelFailure("DeleteRecords: \(error.message)") }
        throw NotYet(error.message)
    }

    @discardableResult
    func send(_ command: MirrorCommand) throws -> [ManageMirrorsResponse.MirrorStatus] {
        try call { $0.client.admin.mirrors.send(command, doing: "a mirror's command", completion: $1) }
    }
}
