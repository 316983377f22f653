import MartletBrokerCore
import MartletBrokerHealth
import MartletBytes
import MartletConfiguration
import MartletController
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Polls the other brokers, probes this broker's disks, and carries out the decisions of the `DemotionPolicy`.
///
/// An idle broker polls once a second, and leaves its disks alone. It is *alert* while it writes records, while anything looks
/// suspicious, and while a broker is demoted. Then it polls and probes five times a second.
final class HealthMonitor {
    private static let idleInterval = Interval.seconds(1)
    private static let alertInterval = Interval.milliseconds(200)
    /// For how long the broker stays alert after the last reason.
    private static let alertPeriod = Interval.seconds(1)
    /// How often a broker whose disks hang looks for partitions that still have it in sync.
    private static let leaveInterval = Interval.seconds(1)

    /// Runs after a time in which the broker has written records.
    var onWrites: () -> Void = {}
    private let context: BrokerContext
    private let loop: EventLoop
    private let peers: FailureDetector
    private let disks: DiskWatch
    private let controllerEvents: ControllerEventManager
    private let image: () -> ClusterImage
    private var detector = SymptomDetector()
    private var policy: DemotionPolicy
    private var alertUntil = MonotonicTime.distantPast
    private var nextPoll: (time: MonotonicTime, timer: DeadlineToken)?
    private var isAssessmentDue = false
    private var isProposing = false
    private var nextLeave = MonotonicTime.distantPast

    private var health: LocalHealth { context.status.health }

    /// - Parameter image: the metadata as it is now.
    init(
        context: BrokerContext, loop: EventLoop, peers: FailureDetector, disks: DiskWatch,
        controllerEvents: ControllerEventManager,
        image: @escaping () -> ClusterImage
    ) {
        self.context = context
        self.loop = loop
        self.peers = peers
        self.disks = disks
        self.controllerEvents = controllerEvents
        self.image = image
        policy = DemotionPolicy(nodeID: context.nodeID)
        peers.onSuspiciousReport = { [weak self] in self?.assessSoon() }
        disks.onFirstProbe = { [weak self] in self?.assessSoon() }
    }

    func start() { poll() }

    func end() {
        if let nextPoll { loop.cancel(nextPoll.timer) }
        nextPoll = nil
        health.assessment.set(nil)
    }

    // MARK: Measurements

    private func poll() {
        assess()
        let hasWritten = health.takeWriteActivity()
        if hasWritten { onWrites() }
        if hasWritten || hasReasonForAlert() { alertUntil = loop.now + HealthMonitor.alertPeriod }
        let isAlert = loop.now < alertUntil
        disks.look(probesAll: isAlert)
        peers.poll()
        let time = loop.now + (isAlert ? HealthMonitor.alertInterval : HealthMonitor.idleInterval)
        let timer = loop.schedule(at: time) { [weak self] in self?.poll() }
        nextPoll = (time: time, timer: timer)
    }

    private func hasReasonForAlert() -> Bool {
        let own = HealthReport(health.report(of: context.nodeID, at: loop.now))
        let isPeerSuspicious = peers.observations.contains { $0.silence > .zero || $0.report?.isSuspicious == true }
        let hasOverdueWork = health.probes.contains { $0.progress.hasOverdueWork }
        return hasOverdueWork || own.isSuspicious || isPeerSuspicious || image().automaticDemotion != nil
    }

    private var ownMeasurements: SymptomDetector.OwnMeasurements {
        // The time of the tick would hide a pause of the process in the middle of it.
        let now = MonotonicTime.current()
        let lateness = nextPoll.map { now - $0.time } ?? .zero
        return disks.ownMeasurements(threadDelay: max(lateness, health.shardStall(at: now)), at: now)
    }

    // MARK: Decisions

    /// Assesses once for all the responses of this tick. An idle broker polls at once, since it has to probe its disks first.
    private func assessSoon() {
        guard !isAssessmentDue else { return }
        isAssessmentDue = true
        loop.perform { [weak self] in
            guard let self else { return }
            isAssessmentDue = false
            guard let nextPoll else { return }
            guard loop.now >= alertUntil else { return assess() }
            loop.cancel(nextPoll.timer)
            poll()
        }
    }

    private func assess() {
        let image = image()
        let observations = peers.observations
        health.referenceClock.update(with: observations.compactMap { $0.report?.time }, at: loop.now)
        let accusations = detector.examine(observations, own: ownMeasurements, now: loop.now)
        policy.observe(
            observations, own: accusations, hasHangingDisk: disks.hasHangingDirectory, image: image, now: loop.now)
        health.assessment.set(
            LocalHealth.Assessment(
                disks: disks.measurements, accusations: accusations.map(\.message),
                demotion: image.brokers[context.nodeID]?.demotion, time: loop.now))
        switch decision(in: image) {
        case .leaveInSyncReplicas?: leaveInSyncReplicas(of: image)
        case .demote?, .endDemotion?: if !isProposing { propose() }
        case nil: break
        }
    }

    /// Only the shards know the directory of each partition. But if all directories hang, the shards may be blocked in writes.
    private func leaveInSyncReplicas(of image: ClusterImage) {
        disks.leaveHangingDirectories()
        guard disks.doAllHang, loop.now >= nextLeave else { return }
        nextLeave = loop.now + HealthMonitor.leaveInterval
        var partitions: [TopicIDPartition] = []
        for topic in image.topics.all {
            for (index, state) in topic.partitions.enumerated() {
                guard state.inSyncReplicas.count > 1, state.inSyncReplicas.contains(context.nodeID) else { continue }
                partitions.append(TopicIDPartition(topicID: topic.id, partition: Int32(index)))
            }
        }
        if !partitions.isEmpty { controllerEvents.leaveInSyncReplicas(partitions) }
    }

    /// The policy is asked again when it is this proposal's turn. Another broker may have decided meanwhile, or the symptom ended.
    private func propose() {
        isProposing = true
        controllerEvents.decide { [self] controller, _ in
            let records: [MetadataRecord] =
                switch decision(in: controller.image) {
                case .demote(let id, let evidence)?:
                    controller.demoteBroker(id, evidence: evidence, now: loop.wallTime).records
                case .endDemotion(let id)?: controller.endAutomaticDemotion(of: id).records
                case .leaveInSyncReplicas?, nil: []
                }
            return Decision(records: records) { [self] _ in isProposing = false }
        }
    }

    private func decision(in image: ClusterImage) -> DemotionPolicy.Decision? {
        guard nextPoll != nil else { return nil }
        let live = image.liveSettings(context.configuration.settings, brokerId: context.nodeID)
        let settings = DemotionPolicy.Settings(
            isEnabled: live[.demotionEnable], firstWait: .milliseconds(live[.demotionWaitMs]))
        return policy.decision(in: image, settings: settings, now: loop.now)
    }
}
