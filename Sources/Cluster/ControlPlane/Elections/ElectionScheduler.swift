import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Holds the elections of this broker's partitions that await a comparison of logs.
///
/// A *round* collects logs, and gives them to the controller. The first active replica of a partition begins one as soon as the
/// metadata changes. All active replicas repeat it every second, because the first one may be cut off. Nothing is stored: after a
/// restart, the wait for absent replicas begins again.
final class ElectionScheduler {
    private enum State {
        case idle
        /// A round is under way. If the metadata has changed meanwhile, another one follows at once.
        case electing(isOutdated: Bool)
        case stopped
    }

    private static let retryInterval = Interval.seconds(1)

    private unowned let service: ElectionService
    private let view: ClusterView
    private let loop: EventLoop
    private let controllerChannel: ControllerChannel
    private let log = Logger(label: "controller")
    private var state = State.idle
    private var isRetryScheduled = false
    /// Whether the next round includes the partitions of which another broker is the first active replica.
    private var isRetryDue = false
    /// Since when each election has waited only for absent replicas.
    private var waitingSince: [PendingElection: MonotonicTime] = [:]

    init(service: ElectionService, shard: ShardContext) {
        self.service = service
        view = shard.view
        loop = shard.loop
        controllerChannel = shard.controllerChannel
    }

    func metadataChanged(_ delta: ClusterDelta) {
        let image = delta.image
        let hasElection = delta.changedTopics.contains { id in
            image.topics[id]?.partitions.contains(where: image.awaitsComparison) ?? false
        }
        let hasOtherRules = !delta.changedConfigurations.isEmpty && isRetryScheduled
        guard
            hasElection || hasOtherRules || !delta.changedBrokers.isEmpty || image.formatLevel != delta.base.formatLevel
        else { return }
        requestRound()
    }

    func stop() { state = .stopped }

    private func requestRound() {
        switch state {
        case .idle: beginRound()
        case .electing: state = .electing(isOutdated: true)
        case .stopped: break
        }
    }

    private func beginRound() {
        let image = view.image
        let node = view.nodeID
        let includesAll = exchange(&isRetryDue, with: false)
        waitingSince = waitingSince.filter { image.topics[$0.key.partition]?.leaderEpoch == $0.key.leaderEpoch }
        guard image.isActive(node), image.brokers[node]?.registration.incarnationId == view.incarnationID else {
            return
        }
        let own = image.partitionsAwaitingComparison.filter { image.topics[$0]?.replicas.contains(node) == true }
        guard !own.isEmpty else { return }
        scheduleRetry()
        let due = own.filter { includesAll || image.topics[$0]?.replicas.first(where: image.isActive) == node }
        state = .electing(isOutdated: false)
        elect(due[...], overdue: overdueElections)
    }

    private func scheduleRetry() {
        guard !isRetryScheduled else { return }
        isRetryScheduled = true
        loop.schedule(after: Self.retryInterval) { [weak self] in
            guard let self else { return }
            isRetryScheduled = false
            isRetryDue = true
            requestRound()
        }
    }

    private var overdueElections: Set<PendingElection> {
        let waitMs = view.liveSettings[.electionWaitMs]
        guard waitMs >= 0 else { return [] }
        let now = loop.now
        return Set(waitingSince.filter { (now - $0.value).milliseconds >= waitMs }.keys)
    }

    /// Goes through the rest of a round, one batch of partitions at a time.
    private func elect(_ partitions: ArraySlice<TopicIDPartition>, overdue: Set<PendingElection>) {
        guard case .electing(let isOutdated) = state else { return }
        guard !partitions.isEmpty else {
            state = .idle
            if isOutdated { beginRound() }
            return
        }
        let batch = Array(partitions.prefix(ElectionService.batchSize))
        service.collectLogs(of: batch) { [self] logs in
            // A stop closes the connections, so the other replicas would seem to be absent.
            guard case .electing = state else { return }
            controllerChannel.decide { controller, _ in
                controller.electByComparison(batch, logs: logs, overdue: overdue)
            } completion: { [self] waiting in
                beginWaits(of: waiting ?? [])
                elect(partitions.dropFirst(batch.count), overdue: overdue)
            }
        }
    }

    private func beginWaits(of elections: [PendingElection]) {
        let new = elections.filter { waitingSince[$0] == nil }
        guard !new.isEmpty else { return }
        for election in new { waitingSince[election] = loop.now }
        log.info(
            "elections wait for further replicas, to compare their logs",
            metadata: ["partitions": .init(new.count), "wait_ms": .init(view.liveSettings[.electionWaitMs])])
    }
}
