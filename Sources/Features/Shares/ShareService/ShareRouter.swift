import BrokerCore
import Bytes
import Controller
import Coordination
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Partitions
import Runtime

/// The operations of the API ShareState.
enum ShareStateOperationKind: Int8 {
    // At the coordinator of the group: see `ShareStateCommand`.
    case claim
    case createAndClaim
    case write
    // At the leader of the partition.
    /// Gets the loaded state and the log's bounds, and compares the log with the history of the state in the payload.
    case describe
    /// Loads the state, so that it is compared with the log and its dead letters are written.
    case resume
    case appendDeadLetters
    /// Gets the state in the payload back, with the history of the log below its position.
    case addLogHistory
    /// The stored state was replaced or deleted, so a loaded one may be outdated.
    case checkClaim

    var isForCoordinator: Bool { rawValue <= Self.write.rawValue }
}

typealias ShareStateResult = ShareStateResponse.OperationResult

/// Takes an operation to the shard or the broker that serves it.
final class ShareRouter {
    private let topics: TopicTable
    private let controller: ControllerChannel
    private let peers: Peers<ShareManager>
    /// Apart, so that a slow dead-letter topic delays no acknowledgement.
    private let links: (coordinators: BatchingLinks<ShareStateRequest>, leaders: BatchingLinks<ShareStateRequest>)

    init(_ shard: ShardContext, _ peers: Peers<ShareManager>) {
        (topics, controller, self.peers) = (shard.topics, shard.controllerChannel, peers)
        links = (
            BatchingLinks(shard.view, shard.writer, purpose: "shares"),
            BatchingLinks(shard.view, shard.writer, purpose: "shares")
        )
    }

    func brokersChanged() { for each in [links.coordinators, links.leaders] { each.brokersChanged() } }

    func end() { for each in [links.coordinators, links.leaders] { each.end() } }

    /// One attempt. `then` runs once, perhaps before this returns.
    func send(
        _ kind: ShareStateOperationKind, _ group: Name, _ key: PartitionKey, _ payload: [UInt8] = [],
        then: @escaping (ShareStateResult) -> Void
    ) {
        var operation = ShareStateRequest.Operation()
        (operation.kind, operation.groupId, operation.payload) = (kind.rawValue, group.text, payload)
        (operation.topicId, operation.partition) = (key.topicID, key.partition)
        guard let leader = route(of: operation, kind)?.leader, leader != topics.nodeID else {
            return serve(operation, then: then)
        }
        (kind.isForCoordinator ? links.coordinators : links.leaders).send(
            operation, weight: 1 + payload.count >> 10, to: leader
        ) {
            then($0 ?? ShareStateResult(kind.isForCoordinator ? .coordinatorNotAvailable : .leaderNotAvailable))
        }
    }

    /// Serves an operation on this broker.
    func serve(_ operation: ShareStateRequest.Operation, then: @escaping (ShareStateResult) -> Void) {
        guard let kind = ShareStateOperationKind(rawValue: operation.kind) else {
            return then(ShareStateResult(.invalidRequest))
        }
        guard let shard = route(of: operation, kind)?.shard else {
            if kind == .createAndClaim { controller.create(CoordinatorTopic.groups.name) }
            return then(ShareStateResult(.unknownTopicOrPartition))
        }
        peers.call(
            shard,
            { kind.isForCoordinator ? $0.store(kind, operation, then: $1) : $0.host.serve(kind, operation, then: $1) },
            then: then)
    }

    private func route(of operation: ShareStateRequest.Operation, _ kind: ShareStateOperationKind) -> PartitionRoute? {
        kind.isForCoordinator
            ? CoordinatorTopic.groups.locate(operation.groupId, in: topics)?.route
            : topics[operation.topicId]?.route(operation.partition)
    }
}

extension ShareManager {
    fileprivate func store(
        _ kind: ShareStateOperationKind, _ operation: ShareStateRequest.Operation,
        then: @escaping (ShareStateResult) -> Void
    ) {
        guard let value = SharePartitionValue(stored: operation.payload) else {
            return then(ShareStateResult(.invalidRequest))
        }
        let partition = TopicIDPartition(topic: operation.topicId, partition: operation.partition)
        call(
            operation.groupId,
            kind == .write ? .write(partition, value) : .claim(partition, value, createsGroup: kind == .createAndClaim)
        ) {
            switch $0 {
            case .success(let states): then(ShareStateResult(.none, states[partition]))
            case .failure(let error): then(ShareStateResult(error.code))
            }
        }
    }
}

extension ShareStateResult {
    init(_ error: ErrorCode, _ state: SharePartitionValue? = nil) {
        self.init()
        (errorCode, payload) = (error, state?.payload ?? [])
    }

    var error: ErrorCode { errorCode }
    var state: SharePartitionValue? { SharePartitionValue(stored: payload) }
}

extension SharePartitionValue {
    var payload: [UInt8] {
        guard let bytes = try? stored(behind: 0, version: 0) else {
            preconditionFailure("a state has no field that can be too long")
        }
        return bytes
    }
}

extension ShareStateRequest: BatchedRequest {
    package init(_ rows: [Operation]) {
        self.init()
        operations = rows
    }

    package static func rowResponses(in response: Response) -> [Response.OperationResult] { response.results }
}
