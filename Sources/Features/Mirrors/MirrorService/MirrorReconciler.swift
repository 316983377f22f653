import MartletAdminCore
import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletController
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletMirrorController
import MartletMirroring
import MartletPartitions
import MartletRuntime
import MartletServerAdmin
import MartletShareService

/// Keeps all of a mirror but its records in line with the source, in *rounds* of these steps:
///
/// 1. Survey the source: its topics, its groups, its ACLs and its quotas.
/// 2. Mirror the schemas.
/// 3. Have the controller align this cluster's topics, rules and settings of share groups with the survey.
/// 4. Send the groups' offsets to their coordinators.
///
/// Each step calls the next one, or `finish` or `retry` with a problem. A round needs nothing of the one before, so
/// after a crash in any step the next controller simply begins a new one.
final class MirrorReconciler {
    private enum State {
        /// The timer begins the next round.
        case betweenRounds(timer: DeadlineToken)
        case inRound
        /// Responses that still arrive are ignored.
        case ended
    }

    private static let interval = Interval.seconds(3)
    /// The pause after a problem that is expected to pass at once, such as a coordinator that is loading.
    private static let retryInterval = Interval.milliseconds(500)
    /// Such a problem is published when it has lasted for this long.
    private static let retryTimeout = Interval.seconds(5)
    private static let maximumRemarks = 100
    /// An attended mirror is paused when its command has been silent for this long.
    private static let attendanceTimeout = Interval.seconds(15)

    /// The state of one round.
    private final class Round {
        let began: MonotonicTime
        /// This broker in the metadata when the round began.
        let broker: BrokerImage?
        var survey: SourceSnapshot
        /// The source's built-in dead-letter topics that are not mirrored yet.
        var otherLetterTopics: Set<String> = []
        /// The source's committed offsets, by group.
        var offsets: [String: [TopicPartition: GroupOffset]] = [:]
        /// The start offsets of the share groups whose settings are mirrored, by group. -1 deletes a position.
        var startOffsets: [String: [TopicPartition: Int64]] = [:]
        /// The first response that says why offsets were not stored.
        var offsetsFailure: ManageMirrorsResponse?
        var status = MirrorStatus()
        /// Whether the settings of the source's topics were stored.
        var isAligned = false
        /// Whether a command waits for this round, which therefore must find every change.
        let isRequested: Bool

        init(began: MonotonicTime, broker: BrokerImage?, targetCluster: String, isRequested: Bool) {
            self.began = began
            self.broker = broker
            self.isRequested = isRequested
            survey = SourceSnapshot(sourceCluster: "", targetCluster: targetCluster)
        }

        /// The groups whose positions are mirrored.
        var groups: [String] { Array(offsets.keys) + startOffsets.keys }

        /// A group's positions, as far as the mirrored topics reach. Those are given by their names at the source.
        func positions(of group: String, in topics: [String: MirroredTopicStatus]) -> [MirrorCommand.SourceOffset] {
            let committed = offsets[group, default: [:]].compactMap { partition, offset in
                topics[partition.topic]?.offset(
                    offset.offset, of: group, in: partition.partition, metadata: offset.metadata)
            }
            let starts = startOffsets[group, default: [:]].compactMap { partition, offset in
                var start = topics[partition.topic]?.offset(offset, of: group, in: partition.partition, metadata: "")
                start?.isOfShareGroup = true
                return start
            }
            return committed + starts
        }
    }

    let settings: MirrorSettings
    private let name: String
    private unowned let supervisor: MirrorSupervisor
    private let client: Result<Client, InvalidMirror>
    private let log = Logger(label: "mirror")
    private var schemas: SchemaMirror?
    private var state = State.inRound
    private var lastRound: Round?
    /// Whether a command waits for a round that has not begun yet.
    private var isRoundRequested = false
    /// Whether `lastRound` began after the last call of `requestRound`.
    private var isLastRoundCurrent = false
    /// The beginning of the first round since `lastRound` that was retried.
    private var retryingSince: MonotonicTime?
    private var attendedAt: MonotonicTime
    /// Set if the mirror does not exist: there is one round then, which stores nothing.
    private let dryRun: MirrorDryRun?

    init(name: String, settings: MirrorSettings, supervisor: MirrorSupervisor, dryRun: MirrorDryRun? = nil) {
        self.name = name
        self.settings = settings
        self.supervisor = supervisor
        self.dryRun = dryRun
        let manager = supervisor.manager
        client = Result { () throws(InvalidMirror) in
            try Client(
                source: settings, of: name, node: manager.view.nodeID, callTimeout: .seconds(8),
                on: manager.environment.links)
        }
        attendedAt = manager.loop.now
        if case .success(let client) = client {
            schemas = SchemaMirror(name: name, settings: settings, client: client, manager: manager, dryRun: dryRun)
        }
        scheduleRound(after: .zero)
    }

    private var manager: MirroringService { supervisor.manager }
    private var loop: EventLoop { manager.loop }

    private var hasEnded: Bool {
        if case .ended = state { true } else { false }
    }

    /// The status from the last round.
    var status: MirrorStatus {
        guard let lastRound else { return MirrorStatus() }
        var status = lastRound.status
        if isLastRoundCurrent { status.roundAgeMs = (loop.now - lastRound.began).milliseconds }
        return status
    }

    /// Records that the command that runs an attended mirror is still there.
    func renewAttendance() { attendedAt = loop.now }

    /// Starts a round as soon as possible. Until that has ended, the status has no round's age.
    ///
    /// A round that is under way does not count:
    ///
    /// 1. It reads a group's offsets at the source.
    /// 2. The group commits once more and stops, and a command requests a round before the group moves here.
    /// 3. If the first round satisfied the command, the group would continue at its older offsets.
    func requestRound() {
        isLastRoundCurrent = false
        isRoundRequested = true
        if case .betweenRounds = state { scheduleRound(after: .zero) }
    }

    func end() {
        if case .betweenRounds(let timer) = state { loop.cancel(timer) }
        state = .ended
        schemas?.end()
        if case .success(let client) = client { client.close() }
    }

    private func scheduleRound(after pause: Interval) {
        guard !hasEnded else { return }
        if case .betweenRounds(let timer) = state { loop.cancel(timer) }
        let timer = loop.schedule(after: pause) { [self] in beginRound() }
        state = .betweenRounds(timer: timer)
    }

    private func beginRound() {
        state = .inRound
        let view = manager.view
        let round = Round(
            began: loop.now, broker: view.image.brokers[view.nodeID], targetCluster: view.clusterID,
            isRequested: isRoundRequested)
        isRoundRequested = false
        pauseIfAbandoned()
        switch client {
        case .failure(let error): finish(round, problem: error.description)
        case .success(let client): surveyTopics(round, client: client)
        }
    }

    private func pauseIfAbandoned() {
        guard settings.isAttended, dryRun == nil, loop.now - attendedAt > Self.attendanceTimeout else { return }
        log.warning("a mirror is paused, because the command that ran it is gone", metadata: ["mirror": "\(name)"])
        let pause = MirrorCommand(name, becomes: .paused)
        manager.controllerChannel.decide { controller, _ in
            controller.changeMirror(pause)
        } completion: { _ in
            // The changed settings end this reconciler. If they were not stored, the next round tries again.
        }
    }

    // MARK: 1. The survey

    /// Returns a completion that continues the round with `next`, or finishes it with the source's error.
    private func continuing<Value>(_ round: Round, next: @escaping (Value) -> Void) -> AdminCompletion<Value> {
        { [self] result in
            guard !hasEnded else { return }
            switch result {
            case .success(let value): next(value)
            case .failure(let error): finish(round, problem: sourceProblem(error))
            }
        }
    }

    /// Returns such a completion for optional data: `next` gets nil if the source lacks it, or does not disclose it.
    private func continuing<Value>(
        _ round: Round, evenWithout subject: String, next: @escaping (Value?) -> Void
    ) -> AdminCompletion<Value> {
        { [self] result in
            guard !hasEnded else { return }
            switch result {
            case .success(let value): next(value)
            case .failure(let error):
                switch error.code {
                case .broker(.securityDisabled): next(nil)
                case .broker(.clusterAuthorizationFailed), .unsupportedVersion:
                    round.status.remarks.append("\(subject) are not mirrored: \(error)")
                    next(nil)
                default: finish(round, problem: sourceProblem(error))
                }
            }
        }
    }

    private func sourceProblem(_ error: ClientError) -> String { "the source \(settings.source): \(error)" }

    /// Describes the topics that the settings select, and those that are mirrored already.
    private func surveyTopics(_ round: Round, client: Client) {
        let unpromoted = manager.view.image.mirroredTopics(of: name).filter { !$0.mirrored.isPromoted }
        let mirroredNames = Set(unpromoted.map(\.mirrored.sourceName))
        client.admin.survey.topics(
            where: { [settings] topic in settings.topics.selects(topic) || mirroredNames.contains(topic) },
            completion: continuing(round) { [self] cluster, topics in
                round.survey.sourceCluster = cluster.clusterId ?? ""
                round.survey.topics = topics
                guard round.survey.sourceCluster != round.survey.targetCluster else {
                    finish(round, problem: "\(settings.source) is this cluster itself")
                    return
                }
                let surveyed = Set(topics.map(\.name))
                let leftOut = cluster.topics.keys.filter { !surveyed.contains($0) }
                round.status.remarks += settings.topics.remarks(on: leftOut)
                round.otherLetterTopics = Set(leftOut.filter(BuiltInLetterTopic.matches))
                client.admin.survey.groups(
                    matching: settings.groups,
                    completion: continuing(round) { [self] in surveyLetterTopics(of: $0, round: round, client: client) }
                )
            })
    }

    /// Adds the built-in dead-letter topics of the share groups that read the surveyed topics.
    private func surveyLetterTopics(of groups: SourceGroups, round: Round, client: Client) {
        let surveyedTopics = Set(round.survey.topics.map(\.name))
        let readers = groups.shareGroups.values.compactMap { try? $0.get() }.filter {
            $0.mayRead(anyOf: surveyedTopics)
        }
        var wanted: Set<String> = []
        for group in readers.map(\.name).sorted() {
            let topic = BuiltInLetterTopic.name(of: group)
            guard round.otherLetterTopics.contains(topic) else { continue }
            if let reason = settings.topics.reasonToLeaveOut(lettersIn: topic) {
                round.status.remarks.append("the dead letters of share group \(group) are not mirrored: \(reason)")
            } else {
                wanted.insert(topic)
            }
        }
        guard !wanted.isEmpty else { return add(groups, to: round, client: client) }
        client.admin.survey.topics(
            where: { [wanted] in wanted.contains($0) },
            completion: continuing(round) { [self] _, topics in
                round.survey.topics += topics
                add(groups, to: round, client: client)
            })
    }

    private func add(_ groups: SourceGroups, to round: Round, client: Client) {
        let surveyedTopics = Set(round.survey.topics.map(\.name))
        for (group, result) in groups.committedOffsets.sorted(by: { $0.key < $1.key }) {
            switch result {
            case .success(let allOffsets):
                let offsets = allOffsets.filter { surveyedTopics.contains($0.key.topic) }
                if offsets.isEmpty { continue }
                round.offsets[group] = offsets
            case .failure(let error) where error.isRetriable:
                round.status.problem = sourceProblem(error)
            case .failure(let error):
                round.status.remarks.append("the offsets of group \(group) are not mirrored: \(error)")
            }
            round.survey.groups.append(group)
        }
        // Without its settings and its position, a share group would skip its jobs after the promotion.
        for (_, result) in groups.shareGroups.sorted(by: { $0.key < $1.key }) {
            switch result {
            case .success(let group): round.survey.shareGroups.append(group)
            case .failure(let error): round.status.problem = sourceProblem(error)
            }
        }
        surveyACLs(round, client: client)
    }

    private func surveyACLs(_ round: Round, client: Client) {
        guard settings.rules != .none else { return mirrorSchemas(round) }
        client.admin.survey.acls(
            completion: continuing(round, evenWithout: "ACLs") { [self] found in
                round.survey.acls = found?.acls
                round.survey.origins = found?.origins ?? [:]
                surveyQuotas(round, client: client)
            })
    }

    private func surveyQuotas(_ round: Round, client: Client) {
        guard settings.rules == .all else { return mirrorSchemas(round) }
        client.admin.survey.quotas(
            completion: continuing(round, evenWithout: "quotas") { [self] found in
                round.survey.quotas = found?.quotas
                round.survey.origins.merge(found?.origins ?? [:]) { _, new in new }
                mirrorSchemas(round)
            })
    }

    // MARK: 2. Schemas

    /// Mirrors the schemas. That follows the survey of topics, so that a new topic finds those registered before it.
    private func mirrorSchemas(_ round: Round) {
        guard let schemas else { return checkShareGroups(round) }
        let image = manager.view.image
        let selection = settings.topics
        let mirroredTopics = Set(image.mirroredTopics(of: name).map(\.topic.name))
        let targetNames = round.survey.topics.map { selection.targetName(of: $0.name) }
        // A name that another topic of this cluster has will not become this mirror's.
        let topics = targetNames.filter { mirroredTopics.contains($0) || image.topics[$0] == nil }
        schemas.mirror(for: topics, isThorough: round.isRequested) { [self] outcome in
            guard !hasEnded else { return }
            round.status.schemas = Int32(clamping: outcome.count)
            // It can prevent a promotion, so it must not be among the remarks that are cut off.
            if let remark = outcome.remark { round.status.remarks.insert(remark, at: 0) }
            round.status.remarks += outcome.limitations
            if let problem = outcome.problem {
                guard !mirroredTopics.isEmpty else {
                    finish(round, problem: problem)
                    return
                }
                // Existing mirrored topics keep their rules and offsets current, but no new one is created.
                round.status.problem = problem
                round.survey.topics.removeAll { !mirroredTopics.contains(selection.targetName(of: $0.name)) }
            }
            checkShareGroups(round)
        }
    }

    // MARK: 3. Topics and rules

    /// Leaves out the share groups whose names belong to this cluster's own queues.
    private func checkShareGroups(_ round: Round) {
        let topics = Set(round.survey.topics.map(\.name))
        let names = round.survey.shareGroups.filter { $0.mayRead(anyOf: topics) }.map(\.name)
        manager.shares.findLocalGroups(among: names, forMirror: name) { [self] local in
            guard !hasEnded else { return }
            guard let local else { return retryWithoutCoordinator(round) }
            if let group = local.first {
                round.status.problem = "share group \(group) is not mirrored: it reads other topics here"
            }
            round.survey.shareGroups.removeAll { local.contains($0.name) }
            checkNewPartitions(round)
        }
    }

    private func retryWithoutCoordinator(_ round: Round) {
        retry(round, problem: "the coordinator of a share group is not available here")
    }

    /// Keeps a topic at its number of partitions while more would break the order of a queue here.
    private func checkNewPartitions(_ round: Round) {
        let sourceCounts = Dictionary(round.survey.topics.map { ($0.name, $0.partitionCount) }) { first, _ in first }
        let growing = manager.view.image.mirroredTopics(of: name).filter {
            !$0.mirrored.isPromoted && sourceCounts[$0.mirrored.sourceName, default: 0] > $0.topic.partitions.count
        }
        manager.shares.checkNewPartitions(of: growing.map(\.topic.name), forMirror: name) { [self] refusals in
            guard !hasEnded else { return }
            align(round, refusedGrowth: refusals)
        }
    }

    /// Stores what the survey has found, unless this broker is no longer the controller, or was fenced during the round. Otherwise:
    ///
    /// 1. This broker is cut off from etcd, so the decision waits. An operator raises a retention at the source.
    /// 2. The next controller mirrors the new retention.
    /// 3. This broker reaches etcd again, and stores the former retention. The replicas delete records by it at once.
    private func align(_ round: Round, refusedGrowth: [String: ControllerError]) {
        guard dryRun == nil else { return predictAlignment(round) }
        let auditor = manager.auditor(ofMirror: name, source: settings.source)
        manager.controllerChannel.decide(auditor: auditor) {
            [name, survey = round.survey, broker = round.broker] controller, random in
            guard let broker, controller.isStillController(broker) else {
                return ControllerResult(reply: AlignmentReport.outdated)
            }
            return controller.align(mirror: name, with: survey, refusedGrowth: refusedGrowth, using: &random)
        } completion: { [self] report in
            guard !hasEnded else { return }
            guard let report else {
                finish(round, problem: "the metadata of this cluster cannot be changed")
                return
            }
            guard !report.isOutdated else { return retry(round, problem: "the controller has changed") }
            round.isAligned = true
            round.status.remarks += report.remarks
            if let problem = report.problem { round.status.problem = problem }
            let aligned = Set(report.shareGroups)
            for group in round.survey.shareGroups where aligned.contains(group.name) {
                round.startOffsets[group.name] = group.startOffsets
            }
            findDeletedPositions(round)
        }
    }

    /// Finishes the round of a dry run with what the controller would do.
    private func predictAlignment(_ round: Round) {
        manager.controllerChannel.decide { [name, settings, survey = round.survey] controller, random in
            ControllerResult(reply: controller.dryRun(mirror: name, settings, with: survey, using: &random))
        } completion: { [self] predicted in
            guard !hasEnded else { return }
            guard let predicted else {
                finish(round, problem: "the metadata of this cluster cannot be changed")
                return
            }
            round.status.topics = predicted.topics
            round.status.remarks += predicted.remarks
            finish(round, problem: predicted.problem)
        }
    }

    // MARK: 4. Offsets

    /// Deletes the positions that share groups have only here. The source would deliver the jobs before them again.
    private func findDeletedPositions(_ round: Round) {
        let groups = round.survey.shareGroups
        manager.shares.findTopics(ofGroups: groups.map(\.name), forMirror: name) { [self] topicsByGroup in
            guard !hasEnded else { return }
            guard let topicsByGroup else { return retryWithoutCoordinator(round) }
            let sources = Dictionary(round.survey.topics.map { ($0.name, $0) }) { first, _ in first }
            for group in groups {
                let topics = topicsByGroup[group.name, default: []]
                let partitions = topics.flatMap { sourcePartitions(ofTopic: $0, among: sources) }
                for partition in partitions where group.lacksPosition(in: partition) {
                    round.startOffsets[group.name, default: [:]][partition] = -1
                }
            }
            mirrorOffsets(round)
        }
    }

    /// There are none if the source has deleted the topic. That ends its positions there, but they are still needed here.
    private func sourcePartitions(ofTopic id: UUID, among sources: [String: SourceTopic]) -> [TopicPartition] {
        guard let mirrored = manager.view.image.mirrors.topics[id], mirrored.mirror == name,
            let source = sources[mirrored.sourceName], mirrored.isOfSource(withID: source.id)
        else { return [] }
        return (0..<source.partitionCount).map { TopicPartition(topic: source.name, partition: $0) }
    }

    /// Finds out how far each partition is mirrored, because no offset beyond that is committed, and sends the offsets.
    private func mirrorOffsets(_ round: Round) {
        guard !round.groups.isEmpty else { return finish(round) }
        supervisor.describe(name) { [self] statuses in
            guard !hasEnded else { return }
            let topics = statuses.first?.topics ?? []
            let bySourceName = Dictionary(topics.map { ($0.sourceName, $0) }) { first, _ in first }
            sendOffsets(round, topics: bySourceName)
        }
    }

    private func sendOffsets(_ round: Round, topics: [String: MirroredTopicStatus]) {
        var groupsByCoordinator: [NodeID: [String]] = [:]
        for group in round.groups {
            guard let coordinator = CoordinatorTopic.groups.locate(group, in: manager.host.topics)?.route.leader else {
                manager.controllerChannel.create(CoordinatorTopic.groups.name)
                retry(round, problem: "the topic for the offsets of groups is being created")
                return
            }
            groupsByCoordinator[coordinator, default: []].append(group)
        }
        round.status.groups = Int32(clamping: round.groups.count)
        let collector = ResultCollector<Void>(count: groupsByCoordinator.count) { [self] _ in
            guard !hasEnded else { return }
            guard let failure = round.offsetsFailure else { return finish(round) }
            let reason = failure.errorMessage ?? "\(failure.errorCode)"
            let problem = "offsets cannot be committed here: \(reason)"
            if failure.errorCode.isRetriable {
                retry(round, problem: problem)
            } else {
                finish(round, problem: problem)
            }
        }
        for (index, (broker, groups)) in groupsByCoordinator.enumerated() {
            send(OffsetRequests(of: name, groups: groups), to: broker, round: round, topics: topics) {
                collector.put((), at: index)
            }
        }
    }

    /// Sends each request after the response to the one before.
    private func send(
        _ requests: OffsetRequests, to broker: NodeID, round: Round, topics: [String: MirroredTopicStatus],
        completion: @escaping () -> Void
    ) {
        var remaining = requests
        let command = remaining.next { round.positions(of: $0, in: topics) }
        guard let command else { return completion() }
        let hasMore = MirrorAction(rawValue: command.action) == .storeSomeOffsets
        supervisor.send(command, to: broker, timeout: .seconds(10)) { [self, remaining] response in
            guard !hasEnded else { return completion() }
            round.status.remarks += response.mirrors.flatMap(\.remarks)
            round.status.skippedGroups += response.mirrors.flatMap(\.skippedGroups)
            if response.errorCode != .none, round.offsetsFailure == nil { round.offsetsFailure = response }
            guard hasMore else { return completion() }
            // Without a status the broker may not have seen these groups, and would drop their ledgers at the round's
            // end.
            guard !response.mirrors.isEmpty else { return completion() }
            // This broker's own response may come at once. Waiting for the next tick lets the shard serve others.
            loop.scheduleInLaterTick { [self] in
                guard !hasEnded else { return completion() }
                send(remaining, to: broker, round: round, topics: topics, completion: completion)
            }
        }
    }

    // MARK: The end of a round

    /// Repeats a round whose problem is expected to pass at once, and publishes that problem only if it lasts.
    /// Otherwise a command would take it for the result:
    ///
    /// 1. `mirror create` waits for the first round, which finds that the topic for the offsets has to be created.
    /// 2. The command returns, although no offset is mirrored yet.
    /// 3. A script goes on with `mirror status`, which fails because of that problem.
    private func retry(_ round: Round, problem: String) {
        let since = retryingSince ?? round.began
        guard dryRun == nil, loop.now - since < Self.retryTimeout else { return finish(round, problem: problem) }
        retryingSince = since
        // Whoever has requested this round still waits for a result, so the request passes to the next one.
        if round.isRequested { isRoundRequested = true }
        scheduleRound(after: Self.retryInterval)
    }

    /// Publishes a round's status, and schedules the next round.
    private func finish(_ round: Round, problem: String? = nil) {
        if let problem { round.status.problem = problem }
        if let dryRun {
            dryRun.ended(round.status)
            return
        }
        let excessRemarks = round.status.remarks.count - Self.maximumRemarks
        if excessRemarks > 0 {
            round.status.remarks = round.status.remarks.dropLast(excessRemarks) + ["and \(excessRemarks) more"]
        }
        if let problem = round.status.problem, problem != lastRound?.status.problem {
            log.warning(
                "a mirror cannot follow its source, trying again",
                metadata: ["mirror": "\(name)", "reason": "\(problem)"])
        }
        if !round.isAligned { noteOutdatedSettings() }
        lastRound = round
        isLastRoundCurrent = !isRoundRequested
        retryingSince = nil
        scheduleRound(after: pause(after: round))
    }

    /// Tells all replicas, which do not see the source, to stop compacting.
    private func noteOutdatedSettings() {
        guard !manager.view.image.mirrors.isOutOfTouch(name) else { return }
        manager.controllerChannel.decide { [name] controller, _ in
            ControllerResult(records: controller.noteSettings(of: name, areOutdated: true), reply: ())
        } completion: { _ in
            // If it was not stored, the next round tries again.
        }
    }

    private func pause(after round: Round) -> Interval {
        if isRoundRequested { return .zero }
        // The duration of a failed round may be that of a timeout, and says nothing about the source's size.
        guard round.status.problem == nil else { return Self.interval }
        let pauseMs = RoundPause.milliseconds(afterRoundOf: (loop.now - round.began).milliseconds)
        return max(Self.interval, .milliseconds(pauseMs))
    }
}
