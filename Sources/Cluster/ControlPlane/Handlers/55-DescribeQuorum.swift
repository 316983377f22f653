import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// DescribeQuorum, versions 0 to 2. Version 1 added times of replicas; 2 directories, addresses and error messages.
///
/// The controller is shown as the only voter, and the other brokers as observers. This broker knows how far it has read the
/// metadata itself, but not how far the others have.
///
/// The error message names this broker's problems with etcd for `martlet doctor`, as in `etcd:nearly_full etcd:full`. Other
/// clients ignore it, because there is no error code.
///
/// Brokers poll each other with this request, and ask for their health and their setup with it.
enum DescribeQuorumHandler {
    typealias Row = DescribeQuorumResponse.PartitionData

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeQuorumRequest.self, maximumElements: RequestLimits.settings)
        if let denial = context.denial(of: .describe, on: .cluster) {
            return context.respond(DescribeQuorumResponse(denial))
        }
        var response = DescribeQuorumResponse()
        response.errorMessage = context.view.context.status.troubles.map(\.word).joined(separator: " ")
        response.topics = body.topics.map { topic in
            var row = DescribeQuorumResponse.TopicData()
            row.topicName = topic.topicName
            row.partitions = topic.partitions.map { partition in
                let isMetadata = topic.topicName == TopicName.clusterMetadata && partition.partitionIndex == 0
                return isMetadata ? describe(context, context.version) : unknown(partition.partitionIndex)
            }
            return row
        }
        if context.version >= 2, response.topics.contains(where: { $0.partitions.contains { $0.errorCode == .none } }) {
            response.nodes = [node(context)]
        }
        if body.asksForHealth {
            // A throttled response would look like a symptom.
            context.exemptBrokerFromQuotas()
            response.health = context.view.context.status.health.report(of: context.view.nodeID, at: .current())
            // Two clocks that a bad time server has set must not outvote a correct one.
            let clock = context.shard.loop.clockReading
            if !clock.hasJumped { response.health?.timestamp = clock.system.timestamp }
        }
        if body.asksForSetup {
            response.setup = BrokerSetup(context.view)
            if !context.sees(.describeConfigs, on: .cluster) { response.setup?.overruledSettings = [] }
        }
        context.respond(response)
    }

    private static func describe(_ context: RequestContext, _ version: Int16) -> Row {
        let position = context.image.position
        let controller = ClientsView(context).controller
        var row = Row()
        row.leaderId = controller.rawValue
        row.leaderEpoch = position.controllerEpoch
        row.highWatermark = position.offset + 1
        var voter = replica(id: controller, version: version, context: context)
        voter.logEndOffset = row.highWatermark
        // The doctor finds a wrong clock by this time, so it is not corrected.
        voter.lastFetchTimestamp = context.shard.loop.systemTime.timestamp
        voter.lastCaughtUpTimestamp = voter.lastFetchTimestamp
        row.currentVoters = [voter]
        guard context.image.isShared else { return row }
        let others = context.image.brokers.values.filter { !$0.isFenced && $0.id != controller }.map(\.id).sorted()
        row.observers = others.map { replica(id: $0, version: version, context: context) }
        return row
    }

    private static func replica(
        id: NodeID, version: Int16, context: RequestContext
    ) -> DescribeQuorumResponse.ReplicaState {
        var replica = DescribeQuorumResponse.ReplicaState()
        replica.replicaId = id.rawValue
        if version >= 2 {
            replica.replicaDirectoryId = context.image.brokers[id]?.registration.logDirectories.first ?? .zero
        }
        replica.logEndOffset = id == context.view.nodeID ? context.image.position.offset + 1 : -1
        return replica
    }

    private static func unknown(_ index: Int32) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.errorCode = .unknownTopicOrPartition
        row.errorMessage = "This server does not host this topic-partition."
        return row
    }

    private static func node(_ context: RequestContext) -> DescribeQuorumResponse.Node {
        var node = DescribeQuorumResponse.Node()
        let controller = ClientsView(context).controller
        node.nodeId = controller.rawValue
        let endpoints = context.image.brokers[controller]?.registration.endpoints ?? []
        node.listeners = endpoints.map { endpoint in
            var listener = DescribeQuorumResponse.Listener()
            listener.name = endpoint.listener
            listener.host = endpoint.host
            listener.port = endpoint.port
            return listener
        }
        return node
    }
}

extension BrokerStatus.Trouble {
    /// The word for it in the error message of DescribeQuorum.
    var word: String { "etcd:\(name)" }
}
