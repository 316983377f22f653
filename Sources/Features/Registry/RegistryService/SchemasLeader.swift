import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletSchemaRegistry

/// One leader epoch of `_schemas-0`.
struct SchemasTerm: Equatable, Sendable {
    static let topic = TopicName.schemas

    let topicID: UUID
    let leader: NodeID
    let epoch: LeaderEpoch
    /// Where the leader is, if it is another broker.
    let address: BrokerAddress?
}

/// The result of a fetch from `_schemas-0`.
struct FetchedSchemas: Sendable {
    let header: FetchResponsePartition
    /// Returns the batches. It may wait for the disk.
    var batches: @Sendable () throws -> [UInt8] = { [] }

    static func failed(_ error: ErrorCode) -> FetchedSchemas {
        FetchedSchemas(header: FetchResponsePartition(index: 0, errorCode: error))
    }
}

/// The leader of `_schemas-0` in one term, as seen by a consumer. It refuses once it knows of a later term.
protocol SchemasLeader: AnyObject {
    var term: SchemasTerm { get }

    /// Finds where the log starts. Fails while the leader's high watermark may be below that of an earlier leader.
    func findStart(completion: @escaping (ErrorCode, _ offset: Int64) -> Void)
    func fetch(_ wanted: FetchPartition, completion: @escaping (FetchedSchemas) -> Void)
    /// Fails the requests that wait for another broker.
    func shut()
}

/// The leader is this broker, on any of its shards.
final class LocalSchemasLeader: SchemasLeader {
    let term: SchemasTerm
    let shard: ShardIndex
    private let host: PartitionHost

    init(_ term: SchemasTerm, on shard: ShardIndex, _ host: PartitionHost) {
        self.term = term
        self.shard = shard
        self.host = host
    }

    func findStart(completion: @escaping (ErrorCode, Int64) -> Void) {
        call(failed: { ($0, Int64(-1)) }, completion: { completion($0.0, $0.1) }) { hosted, reply in
            reply((hosted.replica.isHighWatermarkCurrent ? .none : .offsetNotAvailable, hosted.log.logStartOffset))
        }
    }

    func fetch(_ wanted: FetchPartition, completion: @escaping (FetchedSchemas) -> Void) {
        call(failed: FetchedSchemas.failed, completion: completion) { hosted, reply in
            let options = FetchOptions(version: FetchQuery.versions.upperBound, readsCommitted: false)
            hosted.reader(wanted, options, budget: .max, atLeastOneBatch: true).read { fetched in
                reply(FetchedSchemas(header: fetched.header) { try fetched.records?.bytes() ?? [] })
            }
        }
    }

    func shut() {}

    private func call<Value: Sendable>(
        failed: @escaping @Sendable (ErrorCode) -> Value, completion: @escaping (Value) -> Void,
        _ work: @escaping @Sendable (HostedPartition, _ reply: @escaping (Value) -> Void) -> Void
    ) {
        host.call(
            shard, term.topicID, 0,
            { [epoch = term.epoch] served, reply in
                switch served {
                case .failure(let refused): reply(failed(refused.error))
                case .success(let hosted):
                    if let error = hosted.checkLeaderEpoch(epoch) { return reply(failed(error)) }
                    // Another broker may lead by now, and have schemas that this one lacks.
                    if hosted.appender.isIsolated { return reply(failed(.notEnoughReplicas)) }
                    work(hosted, reply)
                }
            }, completion: completion)
    }
}

/// The leader is another broker, which is reached by the listener that replicas use.
final class RemoteSchemasLeader: SchemasLeader {
    let term: SchemasTerm
    private let loop: any ClientLoop
    /// A broker serves one request of a connection at a time, and reads must not wait for writes.
    private let reading: BrokerConnection
    private let writing: BrokerConnection

    init(
        _ term: SchemasTerm, at address: BrokerAddress, expecting leader: BrokerIdentity?, from node: NodeID,
        _ loop: any ClientLoop
    ) {
        self.term = term
        self.loop = loop
        let configuration = BrokerConnection.Configuration(clientId: "broker-\(node)-registry")
        reading = BrokerConnection(
            endpoint: address, expecting: leader, loop: loop, configuration: configuration, seed: 0)
        writing = BrokerConnection(
            endpoint: address, expecting: leader, loop: loop, configuration: configuration, seed: 1)
    }

    func shut() {
        reading.shut()
        writing.shut()
    }

    private var deadline: MonotonicTime { loop.now + .seconds(5) }

    func findStart(completion: @escaping (ErrorCode, Int64) -> Void) {
        find(.end) { [self] error, _ in
            if error == .none { find(.start, completion: completion) } else { completion(error, -1) }
        }
    }

    private func find(_ spec: OffsetSpec, completion: @escaping (ErrorCode, Int64) -> Void) {
        let partition = TopicPartition(topic: SchemasTerm.topic, partition: 0)
        reading.send(spec.request(for: partition, in: term.epoch, asReplica: .none), deadline: deadline) { result in
            let row = try? result.get().topics.first?.partitions.first
            completion(row.map { $0.errorCode } ?? .networkException, row?.offset ?? -1)
        }
    }

    func fetch(_ wanted: FetchPartition, completion: @escaping (FetchedSchemas) -> Void) {
        reading.fetch(TopicIDPartition(topicID: term.topicID, partition: 0), wanted: wanted, deadline: deadline) {
            header, bytes in
            completion(FetchedSchemas(header: header) { bytes })
        }
    }

    /// Forwards a request to the leader. `completion` gets nil if the broker does not lead any more.
    func forward(
        _ request: RegistryRequest, deadline: MonotonicTime,
        completion: @escaping (Result<RegistryResponse?, RequestError>) -> Void
    ) {
        var forwarded = ForwardSchemaRequest()
        forwarded.requestData = request.encoded
        writing.send(forwarded, deadline: deadline) { result in
            completion(result.map { $0.responseData.flatMap(RegistryResponse.init(encoded:)) })
        }
    }
}
