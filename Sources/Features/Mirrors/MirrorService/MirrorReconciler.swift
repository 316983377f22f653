import Admin
import BrokerCore
import Bytes
import Controller
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import MartletLogging
import Metadata
import Mirroring
import Partitions
import Runtime
import ServerAdmin

/// Keeps all of a mirror but its records in line with the source, in *rounds*: it surveys the source, mirrors the
/// schemas, has the controller align topics and rules, and hands the groups' offsets to their coordinators. A round
/// needs nothing of the one before, so another broker can take over at any time.
final class MirrorReconciler {
    private static let interval = Interval.seconds(3)
    /// An attended mirror is paused when its command has been silent for this long.
    private static let attendanceTimeout = Interval.seconds(15)

    /// The state of one round.
    private final class Round {
        let began: MonotonicTime
        var survey: SourceSnapshot
        var offsets: [String: [TopicPartition: GroupOffset]] = [:]
        /// The first reason why offsets were not committed, if trying again may help.
        var offsetsFailure: String?
        var status = MirrorStatus()
        var isAwaited = false

        init(began: MonotonicTime, targetCluster: String) {
            (self.began, survey) = (began, SourceSnapshot(sourceCluster: "", targetCluster: targetCluster))
        }
    }

    let settings: MirrorSettings
    private let name: String
    private unowned let supervisor: MirrorSupervisor
    private let client: Result<Client, InvalidMirror>
    private let log = Logger(label: "mirror")
    private var schemas: SchemaMirror?
    /// Whether a command waits for the next round, which therefore must find every change.
    private var isAwaited = false
    private var last: Round?
    /// Set between rounds.
    private var timer: DeadlineToken?
    /// True if a caller waits for a round that has not begun yet.
    private var isHurried = false
    /// True if the last round started after all pending requests.
    private var isCurrent = false
    private var attendedAt: MonotonicTime
    private var hasEnded = false
    /// Set if the mirror does not exist: there is one round then, which stores nothing.
    private let dryRun: MirrorDryRun?

    init(_ name: String, _ settings: MirrorSettings, _ supervisor: MirrorSupervisor, dryRun: MirrorDryRun? = nil) {
        (self.name, self.settings, self.supervisor, self.dryRun) = (name, settings, supervisor, dryRun)
        let manager = supervisor.manager
        client = Result { () throws(InvalidMirror) in
            try Client(
                source: settings, of: name, node: manager.view.nodeID, callTimeout: .seconds(8),
                on: manager.environment.links)
        }
        attendedAt = manager.loop.now
        schemas = (try? client.get()).flatMap { SchemaMirror(name, settings, $0, manager) }
        schemas?.changed = { [weak self] in self?.audit([$0], isConfirmed: $1) }
        schemas?.dryRun = dryRun
        schedule(after: .zero)
    }

    private var manager: MirrorManager { supervisor.manager }
    private var loop: EventLoop { manager.loop }

    /// The status from the last round.
    var status: MirrorStatus {
        var status = last?.status ?? MirrorStatus()
        if let last, isCurrent { status.roundAgeMs = (loop.now - last.began).milliseconds }
        return status
    }

    func attended() { attendedAt = loop.now }

    /// Starts a round as soon as possible. Until that has ended, the status has no round's age.
    func hurry() {
        (isCurrent, isAwaited) = (false, true)
        if timer == nil { isHurried = true } else { schedule(after: .zero) }
    }

    func end() {
        hasEnded = true
        if let timer { loop.cancel(timer) }
        schemas?.end()
        try? client.get().close()
    }

    private func schedule(after wait: Interval) {
        if let timer { loop.cancel(timer) }
        isHurried = false
        timer = loop.schedule(after: wait) { [self] in
            timer = nil
            begin()
        }
    }

    // MARK: A round

    private func begin() {
        let round = Round(began: loop.now, targetCluster: manager.view.clusterID)
        (round.isAwaited, isAwaited) = (isAwaited, false)
        if settings.isAttended, dryRun == nil, loop.now - attendedAt > MirrorReconciler.attendanceTimeout {
            log.warning("a mirror is paused, because the command that ran it is gone", metadata: ["mirror": "\(name)"])
            let pause = MirrorCommand(name, becomes: .paused)
            manager.controllerChannel.decide { controller, _ in
                controller.changeMirror(pause)
            } then: { _, _ in
            }
        }
        switch client {
        case .failure(let error): finish(round, problem: error.description)
        case .success(let client): surveyTopics(round, client)
        }
    }

    /// Returns a completion that goes on with the round, or ends it.
    private func orFinish<Value>(_ round: Round, _ next: @escaping (Value) -> Void) -> (Result<Value, ClientError>) ->
        Void
    {
        { [self] result in
            guard !hasEnded else { return }
            switch result {
            case .success(let value): next(value)
            case .failure(let error): finish(round, problem: "the source \(settings.source): \(error)")
            }
        }
    }

    /// The same for optional data: `next` receives nil if the source does not have it or does not disclose it.
    private func ifReceived<Value>(_ round: Round, _ what: String, _ next: @escaping (Value?) -> Void) -> (
        Result<Value, ClientError>
    ) -> Void {
        { [self] result in
            if case .failure(let error) = result,
                [.broker(.securityDisabled), .broker(.clusterAuthorizationFailed), .unsupportedVersion].contains(
                    error.code)
            {
                if error.code != .broker(.securityDisabled) {
                    round.status.remarks.append("\(what) are not mirrored: \(error)")
                }
                return orFinish(round, next)(.success(nil))
            }
            orFinish(round, next)(result.map { $0 })
        }
    }

    private func surveyTopics(_ round: Round, _ client: Client) {
        let mirroredNames = manager.view.image.mirroredTopics(of: name).filter { !$0.mirrored.isPromoted }.map(
            \.mirrored.sourceName)
        client.admin.survey.topics(
            where: { [settings, mirroredNames = Set(mirroredNames)] in
                settings.topics.selects($0) || mirroredNames.contains($0)
            },
            completion: orFinish(round) { [self] cluster, topics in
                (round.survey.sourceCluster, round.survey.topics) = (cluster.clusterId ?? "", topics)
                guard round.survey.sourceCluster != round.survey.targetCluster else {
                    return finish(round, problem: "\(settings.source) is this cluster itself")
                }
                let known = Set(topics.map(\.name))
                round.status.remarks += settings.topics.remarks(on: cluster.topics.keys.filter { !known.contains($0) })
                surveyGroups(round, client)
            })
    }

    private func surveyGroups(_ round: Round, _ client: Client) {
        let selected = Set(round.survey.topics.map(\.name))
        client.admin.survey.committedOffsets(
            matching: settings.groups,
            completion: orFinish(round) { [self] groups in
                for (group, result) in groups.sorted(by: { $0.key < $1.key }) {
                    switch result.map({ $0.filter { selected.contains($0.key.topic) } }) {
                    case .success(let offsets) where offsets.isEmpty: continue
                    case .success(let offsets): round.offsets[group] = offsets
                    case .failure(let error) where error.isRetriable:
                        round.status.problem = "the source \(settings.source): \(error)"
                    case .failure(let error):
                        round.status.remarks.append("the offsets of group \(group) are not mirrored: \(error)")
                    }
                    round.survey.groups.append(group)
                }
                surveyRules(round, client)
            })
    }

    private func surveyRules(_ round: Round, _ client: Client) {
        guard settings.rules != .none else { return mirrorSchemas(round) }
        client.admin.survey.acls(
            completion: ifReceived(round, "ACLs") { [self] found in
                (round.survey.acls, round.survey.origins) = (found?.acls, found?.origins ?? [:])
                guard settings.rules == .all else { return mirrorSchemas(round) }
                client.admin.survey.quotas(
                    completion: ifReceived(round, "quotas") { [self] found in
                        round.survey.quotas = found?.quotas
                        round.survey.origins.merge(found?.origins ?? [:]) { $1 }
                        mirrorSchemas(round)
                    })
            })
    }

    /// Comes after the survey of topics, so that a new topic finds the schemas that were registered before it.
    private func mirrorSchemas(_ round: Round) {
        guard let schemas else { return align(round) }
        let (image, selection) = (manager.view.image, settings.topics)
        let mirroredTopics = Set(image.mirroredTopics(of: name).map(\.topic.name))
        let topics = round.survey.topics.map { selection.targetName(of: $0.name) }
            .filter { mirroredTopics.contains($0) || image.topics[$0] == nil }
        schemas.mirror(for: topics, isThorough: round.isAwaited) { [self] outcome in
            guard !hasEnded else { return }
            round.status.schemas = Int32(clamping: outcome.count)
            if let remark = outcome.remark { round.status.remarks.append(remark) }
            round.status.remarks += outcome.limitations
            guard let problem = outcome.problem else { return align(round) }
            guard !mirroredTopics.isEmpty else { return finish(round, problem: problem) }
            // Existing mirrored topics keep their rules and offsets current, but no new one is created.
            round.status.problem = problem
            round.survey.topics.removeAll { !mirroredTopics.contains(selection.targetName(of: $0.name)) }
            align(round)
        }
    }

    private func align(_ round: Round) {
        guard dryRun == nil else { return predict(round) }
        manager.controllerChannel.decide { [name, survey = round.survey] controller, random in
            controller.align(mirror: name, with: survey, using: &random)
        } then: { [self] remarks, change in
            guard !hasEnded else { return }
            audit(change.auditTexts, isConfirmed: change.isConfirmed)
            guard let remarks else { return finish(round, problem: "the metadata of this cluster cannot be changed") }
            round.status.remarks += remarks
            guard !round.offsets.isEmpty else { return finish(round) }
            supervisor.describe(name) { [self] in
                if !hasEnded { storeOffsets(round, mirroredTopics: $0.first?.topics ?? []) }
            }
        }
    }

    private func predict(_ round: Round) {
        manager.controllerChannel.decide { [name, settings, survey = round.survey] controller, random in
            ControllerResult(reply: controller.dryRun(mirror: name, settings, with: survey, using: &random))
        } then: { [self] predicted, _ in
            guard !hasEnded else { return }
            guard let predicted else { return finish(round, problem: "the metadata of this cluster cannot be changed") }
            round.status.topics = predicted.topics
            round.status.remarks += predicted.remarks
            finish(round, problem: predicted.problem)
        }
    }

    private func audit(_ changes: @autoclosure () -> [String], isConfirmed: Bool) {
        guard manager.audit.isComplete else { return }
        manager.audit.write(
            changes().map { .changed($0, request: "mirror", [], isConfirmed: isConfirmed) },
            by: AuditedClient(
                principal: Principal(type: "Mirror", name: Name(name)), host: settings.source, listener: ""))
    }

    private func storeOffsets(_ round: Round, mirroredTopics: [MirroredTopicStatus]) {
        let mirroredTopics = Dictionary(mirroredTopics.map { ($0.sourceName, $0) }) { first, _ in first }
        var groups: [NodeID: [String]] = [:]
        for group in round.offsets.keys {
            guard let coordinator = CoordinatorTopic.groups.locate(group, in: manager.host.topics)?.route.leader else {
                manager.controllerChannel.create(CoordinatorTopic.groups.name)
                return finish(round, problem: "the topic for the offsets of groups is being created", retriesSoon: true)
            }
            groups[coordinator, default: []].append(group)
        }
        round.status.groups = Int32(clamping: round.offsets.count)
        let gathered = ResultCollector<Void>(count: groups.count) { [self] _ in
            guard !hasEnded else { return }
            finish(
                round, problem: round.offsetsFailure.map { "offsets cannot be committed here: \($0)" },
                retriesSoon: round.offsetsFailure != nil)
        }
        for (place, (broker, own)) in groups.enumerated() {
            send(OffsetRequests(of: name, groups: own), to: broker, round, mirroredTopics) {
                gathered.put((), at: place)
            }
        }
    }

    /// Sends each request after the response to the one before.
    private func send(
        _ requests: OffsetRequests, to broker: NodeID, _ round: Round,
        _ mirroredTopics: [String: MirroredTopicStatus], then: @escaping () -> Void
    ) {
        var requests = requests
        let command = requests.next { group in
            round.offsets[group, default: [:]].compactMap { partition, offset in
                mirroredTopics[partition.topic]?.offset(
                    offset.offset, of: group, in: partition.partition, metadata: offset.metadata)
            }
        }
        guard let command else { return then() }
        supervisor.call(broker, command, within: .seconds(10)) { [self, requests] response in
            guard !hasEnded else { return then() }
            round.status.remarks += response.mirrors.flatMap(\.remarks)
            if response.errorCode != .none { round.offsetsFailure = round.offsetsFailure ?? response.errorMessage }
            guard MirrorAction(rawValue: command.action) == .storeSomeOffsets else { return then() }
            // Without a status the broker may not have seen these groups, and would drop their ledgers at the round's end.
            guard !response.mirrors.isEmpty else { return then() }
            // This broker's own response may come in the same tick.
            loop.schedule(after: .nanoseconds(1)) { [self] in
                hasEnded ? then() : send(requests, to: broker, round, mirroredTopics, then: then)
            }
        }
    }

    private func finish(_ round: Round, problem: String? = nil, retriesSoon: Bool = false) {
        round.status.problem = problem ?? round.status.problem
        if let dryRun { return dryRun.ended(round.status) }
        let remarks = round.status.remarks
        if remarks.count > 100 { round.status.remarks = remarks.prefix(100) + ["and \(remarks.count - 100) more"] }
        if let problem = round.status.problem, problem != last?.status.problem, !retriesSoon {
            log.warning(
                "a mirror cannot follow its source, trying again",
                metadata: ["mirror": "\(name)", "reason": "\(problem)"])
        }
        (last, isCurrent) = (round, !isHurried)
        let pauseMs = RoundPause.milliseconds(afterRoundOf: (loop.now - round.began).milliseconds)
        let rest = round.status.problem == nil ? Interval.milliseconds(pauseMs) : .zero
        schedule(after: isHurried ? .zero : retriesSoon ? .milliseconds(500) : max(MirrorReconciler.interval, rest))
    }
}
