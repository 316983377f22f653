import Bytes
import Coordination
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import MartletConfiguration
import MartletLogging
import Metadata
import Partitions
import Re2Patterns
import Replication
import Runtime

/// The group coordinators of one shard. Passes commands to the coordinators of all shards.
final class CoordinatorHost {
    private let loop: EventLoop
    private let view: ClusterView
    private let peers: Peers<CoordinatorHost>
    let writer: PartitionWriter
    let groups: CoordinatorRegistry<GroupMachine>
    private(set) var series: GroupSeries
    private let news = GroupNoticeLogger()
    private lazy var loads = CoordinatorLoadLog(on: loop) { [news] partitions, groups, duration in
        news.log.logger.info(
            "loaded coordinators",
            metadata: ["partitions": .init(partitions), "groups": .init(groups), "seconds": .seconds(duration)])
    }
    /// The rules that requests of groups are checked against. Every shard has them, because it checks the requests that
    /// it receives.
    private var groupRules: GroupRules

    init(loop: EventLoop, view: ClusterView, host: PartitionHost, peers: Peers<CoordinatorHost>) {
        self.loop = loop
        self.view = view
        self.peers = peers
        groupRules = view.groupRules
        writer = PartitionWriter(loop: loop, pool: view.context.pool, shard: peers.index)
        groups = CoordinatorRegistry(.groups, host, writer)
        series = GroupSeries(view.context.configuration.observability, shardCount: view.context.shardCount)
        groups.loadEnded = { [unowned self] in tellLoaded() }
        loop.repeat(every: .milliseconds(200)) { [unowned self] in self.news.settle(at: self.loop.nowMs) }
    }

    // MARK: Partitions

    func becameLeader(_ hosted: HostedPartition) {
        groups.becameLeader(hosted, makeMachine(), count: \.groupCount)
    }

    private func makeMachine() -> GroupMachine {
        GroupMachine(
            image: view.image, rules: view.groupRules, patterns: Re2Patterns(),
            observer: { [unowned loop, news] in news.tell($0, at: loop.nowMs) })
    }

    func closed(_ hosted: HostedPartition) { groups.closed(hosted) }

    func report() -> GroupsReport { series.report(groups.running.compactMapValues(\.machine)) }

    /// Called when the shard stops: ends all coordinators.
    func end() { groups.end() }

    /// Logs which coordinators were loaded, once no partition is being opened any more. To be called when partitions
    /// were opened.
    func tellLoaded() {
        guard let load = groups.takeFinishedLoad() else { return }
        peers.tell(0) { $0.loads.add(load) }
    }

    // MARK: Metadata

    func update(_ delta: ClusterDelta) {
        if delta.changedConfigurations.contains(where: { $0.kind != .topic }) {
            groupRules = view.groupRules
            groups.tell(.rulesChanged(groupRules))
        }
        guard !delta.changedTopics.isEmpty || !delta.removedTopics.isEmpty else { return }
        groups.tell(.metadataChanged(delta.image, removedTopics: Set(delta.removedTopics.values.map { Name($0) })))
    }

    // MARK: Asking

    /// Has a group's coordinator handle a command, whatever shard it is on. `then` runs once, on this shard. An invalid
    /// request is refused without asking the coordinator.
    func ask(
        _ group: String, _ command: GroupOperation, then: @escaping (Result<GroupReply, CoordinatorFailure>) -> Void
    ) {
        guard let refusal = command.refusal(by: groupRules) else { return route(group, command, then: then) }
        then(.success(refusal.reply))
        if refusal.isRemembered { route(group, .refused(refusal)) { _ in } }
    }

    private func route(
        _ group: String, _ command: GroupOperation, then: @escaping (Result<GroupReply, CoordinatorFailure>) -> Void
    ) {
        peers.ask(groups.shard(of: group), { $0.groups.ask(group, command, then: $1) }, then: then)
    }

    /// Lists groups with the coordinators of all shards. The list of a shard is nil if one of its coordinators is still
    /// loading.
    func list(
        _ request: ListGroupsRequest, then: @escaping ([[ListGroupsResponse.ListedGroup]?]) -> Void
    ) {
        peers.askAll({ $0.groups.machines?.flatMap { $0.list(request) } }, then: then)
    }
}

extension ClusterView {
    /// The rules for groups, from the settings of the broker and of single groups.
    fileprivate var groupRules: GroupRules {
        var own: [Name: [String: String]] = [:]
        for resource in image.configuredResources where resource.kind == .group {
            own[resource.name] = image.configuration(of: resource)
        }
        return GroupRules(liveSettings, groups: own)
    }
}
