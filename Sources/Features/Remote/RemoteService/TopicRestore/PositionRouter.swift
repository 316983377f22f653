import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletGroupCoordinator
import MartletGroupService
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Takes the positions in a restored topic to their groups' coordinators, on this broker or on others.
final class PositionRouter {
    private static let timeout = Interval.seconds(10)

    let connections: PeerConnections
    private let coordinators: GroupCoordinatorService
    private let controllerChannel: ControllerChannel
    private let topics: TopicTable
    private let view: ClusterView
    private let loop: EventLoop

    init(shard: ShardContext) {
        coordinators = shard.service(GroupCoordinatorService.self)
        controllerChannel = shard.controllerChannel
        topics = shard.topics
        view = shard.view
        loop = shard.loop
        connections = PeerConnections(purpose: "restore", context: view.context, loop: loop)
    }

    func send(_ request: RestorePositionsRequest, completion: @escaping (ErrorCode) -> Void) {
        guard let leader = CoordinatorTopic.groups.locate(request.groupId, in: topics)?.route.leader else {
            controllerChannel.create(CoordinatorTopic.groups.name)
            return completion(.coordinatorNotAvailable)
        }
        if leader == view.nodeID { return serve(request, completion: completion) }
        guard let connection = connections.connection(to: view.image.brokers[leader]) else {
            return completion(.coordinatorNotAvailable)
        }
        connection.send(request, deadline: loop.now + Self.timeout) { result in
            completion((try? result.get())?.errorCode ?? .coordinatorNotAvailable)
        }
    }

    /// Submits the request to a coordinator of this broker.
    func serve(_ request: RestorePositionsRequest, completion: @escaping (ErrorCode) -> Void) {
        coordinators.call(request.groupId, .restorePositions(request)) { outcome in
            switch outcome {
            case .success(.restorePositions(let error)): completion(error)
            case .success: preconditionFailure("a command gets its own kind of reply")
            case .failure(let failure): completion(failure.errorCode)
            }
        }
    }
}
