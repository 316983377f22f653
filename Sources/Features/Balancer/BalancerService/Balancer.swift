import MartletBalancing
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Makes plans, and acts on them if it is enabled and this broker is the controller. It runs on shard 0.
final class Balancer {
    /// A plan with what it was made from.
    struct Evaluation: Sendable {
        let image: ClusterImage
        let settings: BrokerConfiguration.Balancer
        let cluster: ClusterLoad
        let plan: BalancePlan
    }

    /// A broker that takes longer to report its load counts as unmeasured. `martlet doctor` waits for a plan, so this is
    /// below its own timeout.
    static let loadTimeout = Interval.seconds(3)
    /// A partition that has moved stays for so many intervals, unless it needs a repair.
    private static let cooldownIntervals: Int64 = 30

    private unowned let service: BalancerService
    private let view: ClusterView
    private let loop: EventLoop
    private let controllerChannel: ControllerChannel
    private let connections: PeerConnections
    private let log = Logger(label: "balancer")

    private var history: ClusterHistory
    private var scheduler = MoveScheduler()
    /// The timer of the next plan, with the interval that it was set for.
    private var timer: (token: DeadlineToken, interval: Int64)?
    /// Whether a plan that is to be acted on is under way.
    private var isActing = false
    private var isEvaluating = false
    /// Those who wait for the next evaluation. They share it, so that many requests cost no more than one.
    private var waiting: [(Evaluation) -> Void] = []
    private var loggedObstacles: [BalancePlan.Obstacle] = []
    private var isStopped = false

    init(service: BalancerService, shard: ShardContext) {
        self.service = service
        view = shard.view
        loop = shard.loop
        connections = PeerConnections(purpose: "balancer", context: shard.view.context, loop: shard.loop)
        controllerChannel = shard.controllerChannel
        history = ClusterHistory(now: shard.loop.now)

    }

    private var settings: BrokerConfiguration.Balancer { view.configuration.current.balancer }

    func metadataChanged(_ delta: ClusterDelta) {
        if !delta.changedBrokers.isEmpty { history.observeBrokers(of: delta.image, now: loop.now) }
        if settings.isEnabled { history.observeMoves(in: delta, now: loop.now) }
        updateTimer()
        connections.update(delta.image)
    }

    func stop() {
        isStopped = true
        connections.end()
        updateTimer()
    }

    // MARK: Plans

    /// Makes a plan from figures that are newer than this call.
    func evaluate(completion: @escaping (Evaluation) -> Void) {
        waiting.append(completion)
        evaluateIfWanted()
    }

    private func evaluateIfWanted() {
        guard !isEvaluating, !waiting.isEmpty else { return }
        isEvaluating = true
        let completions = exchange(&waiting, with: [])
        collectLoads { [self] reports in
            plan(with: reports) { [self] evaluation in
                isEvaluating = false
                for completion in completions { completion(evaluation) }
                evaluateIfWanted()
            }
        }
    }

    private func collectLoads(completion: @escaping ([NodeID: DescribeLoadResponse]) -> Void) {
        let brokers = view.image.brokers.values.filter(\.isActive).sorted { $0.id < $1.id }
        let reports = ResultCollector<DescribeLoadResponse?>(count: brokers.count) { responses in
            let pairs = zip(brokers, responses).compactMap { broker, response in response.map { (broker.id, $0) } }
            completion(Dictionary(uniqueKeysWithValues: pairs))
        }
        for (index, broker) in brokers.enumerated() {
            if broker.id == view.context.nodeID {
                service.describeLoad { reports.put($0, at: index) }
            } else {
                requestLoad(of: broker) { reports.put($0, at: index) }
            }
        }
    }

    /// - Parameter completion: gets nil if the broker does not respond, or does not know the request.
    private func requestLoad(of broker: BrokerImage, completion: @escaping (DescribeLoadResponse?) -> Void) {
        guard let connection = connections.connection(to: broker) else { return completion(nil) }
        connection.send(DescribeLoadRequest(), deadline: loop.now + Self.loadTimeout) { result in
            guard let response = try? result.get(), response.errorCode == .none else { return completion(nil) }
            completion(response)
        }
    }

    private func plan(with reports: [NodeID: DescribeLoadResponse], completion: @escaping (Evaluation) -> Void) {
        forgetOldMoves()
        let job = { @Sendable [image = view.image, settings, history, now = loop.now] in
            let cluster = ClusterLoad(image, reports: reports, history: history, settings: settings, now: now)
            let plan = BalancePlanner.plan(cluster, diskLimitPercent: settings.diskPercent)
            return Evaluation(image: image, settings: settings, cluster: cluster, plan: plan)
        }
        loop.run(on: view.context.pool, job: job, completion: completion)
    }

    private func forgetOldMoves() {
        let cooldown = Interval.milliseconds(settings.interval) * Balancer.cooldownIntervals
        history.forgetMoves(before: settings.isEnabled ? loop.now - cooldown : .distantFuture)
    }

    // MARK: Acting

    private func updateTimer() {
        let isWanted = settings.isEnabled && view.image.isShared && !isStopped
        let interval = isWanted ? settings.interval : nil
        guard interval != timer?.interval else { return }
        if let timer { loop.cancel(timer.token) }
        timer = nil
        guard let interval else {
            scheduler = MoveScheduler()
            return
        }
        let token = loop.schedule(after: .milliseconds(interval)) { [unowned self] in
            timer = nil
            updateTimer()
            actIfController()
        }
        timer = (token, interval)
    }

    private func actIfController() {
        guard view.image.controllerID == view.context.nodeID else {
            scheduler = MoveScheduler()
            return forgetOldMoves()
        }
        guard !isActing else { return }
        isActing = true
        evaluate { [self] in act(on: $0) }
    }

    private func act(on evaluation: Evaluation) {
        guard evaluation.settings.isEnabled, !isStopped else {
            isActing = false
            return
        }
        logObstacles(evaluation.plan.obstacles)
        let moves = scheduler.select(
            from: evaluation.plan, for: evaluation.cluster, throttle: evaluation.settings.bytesPerSecond)
        let elections = evaluation.plan.elections.compactMap { partition in
            let state = evaluation.image.topics[partition.topic]?.partitions[Int(partition.partition)]
            return state.map { PlannedReassignment(partition: partition, replicas: $0.replicas) }
        }
        let reassignments = moves.map { PlannedReassignment(partition: $0.partition, replicas: $0.to) } + elections
        guard !reassignments.isEmpty else {
            isActing = false
            return
        }
        controllerChannel.decide { [planned = evaluation.image] controller, _ in
            controller.reassign(reassignments, plannedFrom: planned)
        } completion: { [self] (begun: [PlannedReassignment]?) in
            isActing = false
            let partitions = Set((begun ?? []).map(\.partition))
            logMoves(moves.filter { partitions.contains($0.partition) })
        }
    }

    private func logMoves(_ moves: [BalancePlan.Move]) {
        let byReason = Dictionary(grouping: moves, by: \.reason.description)
        for (reason, moves) in byReason.sorted(by: { $0.key < $1.key }) {
            let bytes = moves.reduce(0) { $0 + $1.size * Int64($1.added.count) }
            log.info(
                "the balancer moves partitions",
                metadata: [
                    "reason": "\(reason)", "count": .init(moves.count), "bytes": .init(bytes),
                    "first": "\(moves[0].partition)",
                ])
        }
    }

    private func logObstacles(_ obstacles: [BalancePlan.Obstacle]) {
        for obstacle in obstacles where !loggedObstacles.contains(obstacle) {
            log.info("the balancer has to wait", metadata: ["reason": "\(obstacle)"])
        }
        loggedObstacles = obstacles
    }
}
