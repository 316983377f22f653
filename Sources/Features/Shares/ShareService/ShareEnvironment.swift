import BrokerCore
import Bytes
import MartletConfiguration
import MartletLogging
import Metadata
import Partitions
import Runtime
import ShareDelivery

/// The parts of a shard that its share partitions use.
final class ShareEnvironment {
    let loop: EventLoop
    let view: ClusterView
    let topics: TopicTable
    let writer: PartitionWriter
    let controller: ControllerChannel
    let peers: Peers<ShareManager>
    let router: ShareRouter
    var settings: ShareSettings
    var counts = ShareCounts()
    var log = LimitedLogger(Logger(label: "group"), limit: 1)

    init(_ shard: ShardContext, _ peers: Peers<ShareManager>) {
        (loop, view, topics, writer, controller, self.peers) = (
            shard.loop, shard.view, shard.topics, shard.writer, shard.controllerChannel, peers
        )
        router = ShareRouter(shard, peers)
        settings = ShareSettings(view)
    }

    func wake(_ fetch: ShareFetchID) {
        let wake: @Sendable (ShareManager) -> Void = { $0.operations[fetch.number]?.wake() }
        guard fetch.shard == peers.index else { return peers.send(fetch.shard, wake) }
        writer.beforeWrites { [peers] in peers.call(fetch.shard, { $1(wake($0)) }, then: {}) }
    }
}

/// The settings of the broker and of all groups, as far as they concern deliveries.
struct ShareSettings {
    let maximumSessions: Int
    /// In milliseconds: how long a response waits for its state to be stored.
    let writeTimeout: Int64
    let maximumRequestBytes: Int
    let deadLetterPrefix: String
    let createsDeadLetterTopics: Bool
    private let standard: ShareRules
    private var overrides: [Name: ShareRules] = [:]

    init(_ view: ClusterView) {
        let live = view.liveSettings
        maximumSessions = Int(live[.groupShareMaxShareSessions])
        writeTimeout = live[.shareCoordinatorWriteTimeoutMs]
        maximumRequestBytes = Int(live[.socketRequestMaxBytes])
        deadLetterPrefix = live[.errorsDeadletterqueueTopicNamePrefix]
        createsDeadLetterTopics = live[.errorsDeadletterqueueAutoCreateTopicsEnable]
        standard = ShareRules(GroupSettings(live))
        for resource in view.image.configuredResources where resource.kind == .group {
            let own = view.image.configuration(of: resource)
            overrides[resource.name] = ShareRules(GroupSettings(live, own: own))
        }
    }

    func rules(of group: Name) -> ShareRules { overrides[group] ?? standard }
}
