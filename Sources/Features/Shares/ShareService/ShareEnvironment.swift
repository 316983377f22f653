import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletShareDelivery

/// The parts of a shard that its share partitions use.
final class ShareEnvironment {
    let loop: EventLoop
    let view: ClusterView
    let topics: TopicTable
    let writer: PartitionWriter
    let controller: ControllerChannel
    let peers: Peers<ShareGroupService>
    let router: ShareRouter
    let deadLetterAccess: DeadLetterAccess
    let letterTopicLimit: LetterTopicLimit
    let deadLetterQuotas: DeadLetterQuotas
    var settings: ShareSettings
    var counts = ShareCounts()
    var log = LimitedLogger(Logger(label: "group"), limit: 1)

    init(shard: ShardContext, peers: Peers<ShareGroupService>) {
        loop = shard.loop
        view = shard.view
        topics = shard.topics
        writer = shard.writer
        controller = shard.controllerChannel
        self.peers = peers
        router = ShareRouter(shard: shard, peers: peers)
        deadLetterAccess = DeadLetterAccess(shard: shard)
        letterTopicLimit = LetterTopicLimit(shard: shard)
        deadLetterQuotas = DeadLetterQuotas(shard: shard)
        settings = ShareSettings(view)
    }

    /// Runs `action` on a shard: at once if it is this one.
    func run(on shard: ShardIndex, action: @escaping @Sendable (ShareGroupService) -> Void) {
        let work: @Sendable (ShareGroupService, @escaping (()) -> Void) -> Void = { service, reply in
            action(service)
            reply(())
        }
        peers.call(shard, work, completion: {})
    }

    /// Wakes a fetch, but never before this returns: the fetch would reenter the partition that is waking it.
    func wake(_ fetch: ShareFetchID) {
        let wake: @Sendable (ShareGroupService) -> Void = { $0.operations[fetch.number]?.wake() }
        if fetch.shard == peers.index {
            writer.beforeWrites { [self] in run(on: fetch.shard, action: wake) }
        } else {
            peers.send(fetch.shard, wake)
        }
    }
}

/// The settings of the broker and of all groups, as far as they concern deliveries.
final class ShareSettings {
    /// In milliseconds: how long a response waits for its state to be stored.
    let writeTimeout: Int64
    let maximumRequestBytes: Int
    let deadLetterPrefix: String
    let createsDeadLetterTopics: Bool
    private let view: ClusterView
    private let live: LiveSettings
    private let standard: ShareRules
    private var overrides: [Name: ShareRules] = [:]

    init(_ view: ClusterView) {
        let live = view.liveSettings
        writeTimeout = live[.shareCoordinatorWriteTimeoutMs]
        maximumRequestBytes = Int(live[.socketRequestMaxBytes])
        deadLetterPrefix = live[.errorsDeadletterqueueTopicNamePrefix]
        createsDeadLetterTopics = live[.errorsDeadletterqueueAutoCreateTopicsEnable]
        standard = ShareRules(GroupSettings(live))
        self.live = live
        self.view = view
    }

    /// A group's own settings are read when they are first needed. Reading those of all groups after each change would
    /// hold up the shard for seconds, if there are very many.
    func rules(of group: Name) -> ShareRules {
        if let known = overrides[group] { return known }
        let own = ownSettings(of: group)
        guard !own.isEmpty else { return standard }
        let rules = ShareRules(GroupSettings(live, own: own))
        overrides[group] = rules
        return rules
    }

    func ownSettings(of group: Name) -> [String: String] {
        view.image.configuration(of: ConfigurationResource(kind: .group, name: group))
    }

    func startsAtEndByDefault(_ group: Name) -> Bool {
        ownSettings(of: group)[GroupSetting.shareAutoOffsetReset.name] == nil
    }

    /// The age in milliseconds at which a rule for topics ends a queue's wait for its group; nil if none does.
    func longestWaitMs(in topic: String) -> Int64? {
        guard live[.topicPolicyMaxRetentionMs] != nil else { return nil }
        return view.rules.longestRetentionMs(of: topic)
    }

    /// The name of the mirror that sets a group's settings and position; empty if none does.
    func mirror(of group: Name) -> String { GroupSettings(live, own: ownSettings(of: group))[.shareMirror] }

    /// The groups that keep the order of keys, sorted.
    var orderedGroups: [Name] {
        let groups = view.image.configuredResources.filter { $0.kind == .group }.map(\.name)
        let candidates = groups.filter { ownSettings(of: $0)[GroupSetting.shareOrder.name] != nil }
        return candidates.filter { rules(of: $0).deferral.isOrdered }.sorted()
    }
}
