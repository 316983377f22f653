import MartletAdminCore
import MartletBugInjection
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime

/// A queue whose operator changes it while its producers and workers run, and while its brokers end.
///
/// Each life has a phase of light traffic and a busy one, and may move the queue to a new site. It ends with an empty queue.
package final class QueueModelRun: TimedModelRun {
    package static let lives = 3
    private static let brokerSettings = [
        "group.share.min.record.lock.duration.ms": "1000", "log.cleaner.backoff.ms": "15000",
        "log.retention.check.interval.ms": "300000", "replica.lag.time.max.ms": "30000",
        "replica.fetch.wait.max.ms": "5000", "transaction.abort.timed.out.transaction.cleanup.interval.ms": "10000",
    ]

    let driver: SimulationDriver
    let model: QueueModel
    let traffic = Shared(QueueTraffic())
    var generator: SeededGenerator
    /// Where the producers and workers are.
    private(set) var site: Site
    /// The site to which the queue is going to move.
    private var mirror: Site?
    /// A broker that is to be killed and started again in the middle of an operation.
    private var plannedCrash: (member: ClusterMember, time: MonotonicTime)?
    private(set) var lastCrash = WallTime.distantPast
    private var clients: [SiteClient] = []
    private let smallThresholds: Set<Threshold>
    private let hasLightPhases: Bool
    private var life = 0

    package var trace: [String] { driver.trace }
    package var duration: Interval { driver.simulation.duration }
    package var counts: QueueCounts { model.counts }
    var now: WallTime { driver.simulation.wallTime }
    private var sites: [Site] { mirror.map { [site, $0] } ?? [site] }

    package convenience init(seed: UInt64) throws { try self.init(seed: seed, hasLightPhases: true) }

    package init(seed: UInt64, hasLightPhases: Bool) throws {
        var generator = SeededGenerator(seed: seed)
        driver = SimulationDriver(seed: generator.next())
        site = try Self.makeSite(number: 0, driver, using: &generator)
        model = QueueModel(
            settings: QueueSettings().changed(using: &generator), partitionCount: .random(in: 1...2, using: &generator))
        smallThresholds = Threshold.small(withSeed: seed)
        self.hasLightPhases = hasLightPhases
        self.generator = generator
        driver.check = { [unowned self] in try crashIfPlanned() }
        driver.checkLasting = { [unowned self] in
            for member in sites.flatMap(\.members) { try member.check() }
            if let failure = traffic.change({ $0.failure }) { throw failure }
        }
    }

    deinit {
        for client in clients { client.kill() }
        for site in sites { site.end() }
    }

    private static func makeSite(number: Int, _ driver: SimulationDriver, using generator: inout SeededGenerator)
        throws -> Site
    {
        var settings = brokerSettings
        settings["martlet.shards"] = "\(Int.random(in: 1...3, using: &generator))"
        let size = generator.chance(0.5) ? 1 : 3
        driver.note("site\(number) has \(size) brokers")
        return try Site("site\(number)", firstID: 10 * number + 1, size: size, settings, driver, seed: generator.next())
    }

    package func live() throws {
        life += 1
        driver.note("life \(life) begins at \(now.timestamp); small: \(smallThresholds.map { "\($0)" }.sorted())")
        do {
            try Threshold.withSmall(smallThresholds) { try runLife() }
        } catch let obstacle as NotYet {
            throw ModelFailure("a request fails without any fault: \(obstacle.reason)")
        }
        driver.note("so far: \(counts)")
    }

    private func runLife() throws {
        if life == 1 {
            try site.awaitHealth()
            try createQueue()
            try startClients()
        }
        if hasLightPhases { try runLightPhase() }
        if generator.chance(0.4) {
            let target = try Self.makeSite(number: life, driver, using: &generator)
            mirror = target
            try createMirror(in: target)
        }
        try runBusyPhase(operationCount: 10)
        if let mirror {
            try move(to: mirror)
            try runBusyPhase(operationCount: 4)
        }
        try drain()
        try checkReportsOfBacklog()
        if life == Self.lives { try drain() }
    }

    // MARK: Phases

    private func runLightPhase() throws {
        // A second of a cluster costs several times as much processor time.
        let seconds: ClosedRange<Int64> = site.isCluster ? 60...300 : 300...1_500
        driver.note("light traffic")
        for _ in 0..<5 {
            setPace(.light)
            try driver.pass(.seconds(.random(in: seconds, using: &generator)))
            try performAnyOperation()
        }
    }

    private func runBusyPhase(operationCount: Int) throws {
        driver.note("busy traffic")
        for _ in 0..<operationCount {
            setPace(.busy)
            try driver.pass(.milliseconds(.random(in: 500...5_000, using: &generator)))
            try performAnyOperation()
        }
    }

    /// Builds a backlog without faults and transactions, so that the model knows its exact numbers.
    private func checkReportsOfBacklog() throws {
        driver.note("a backlog grows")
        traffic.change { $0.usesTransactions = false }
        setPace(.busy)
        try driver.pass(.seconds(5))
        traffic.change { $0.workers = .paused }
        try driver.pass(.seconds(10))
        try compareReports()
        if generator.chance(0.5) { try crash(generator.any(of: site.members)) }
        try trim()
        try compareReports()
        traffic.change { $0.usesTransactions = true }
    }

    private func move(to target: Site) throws {
        try promote(target)
        for client in exchange(&clients, with: []) { client.kill() }
        site.end()
        site = target
        mirror = nil
        try adoptPromotedQueue()
        try startClients()
    }

    // MARK: Clients

    func setPace(_ pace: QueueTraffic.Pace) {
        traffic.change { traffic in
            traffic.producers = pace
            traffic.workers = pace
        }
    }

    func awaitClients(until condition: (QueueTraffic) -> Bool) throws {
        try driver.eventually("client") {
            guard traffic.change({ condition($0) }) else { throw NotYet("a producer or a worker does not finish") }
        }
    }

    private func startClients() throws {
        // A paused worker becomes busy again if a late response brings it jobs.
        // So a worker of the previous site may have been killed while it was counted as busy.
        traffic.change { traffic in
            traffic.members = []
            traffic.busyWorkers = 0
        }
        for number in 0..<2 {
            try startClient { [traffic] client, seed in
                QueueProducer(client: client, traffic: traffic, isTransactional: number == 1, seed: seed).run()
            }
            try startClient { [traffic] client, seed in
                SessionWorker(WorkerBehavior(name: "member\(number)", client: client, traffic: traffic, seed: seed))
                    .run()
            }
            try startClient { [traffic] client, seed in
                SessionlessWorker(WorkerBehavior(name: "http\(number)", client: client, traffic: traffic, seed: seed))
                    .run()
            }
        }
    }

    private func startClient(running body: @escaping @Sendable (Client, _ seed: UInt64) -> Void) throws {
        let client = try SiteClient(
            on: 200 + clients.count, bootstrap: site.members.map(\.id), driver, seed: generator.next())
        client.post { [seed = generator.next()] in body($0.client, seed) }
        clients.append(client)
    }

    // MARK: Operations and faults

    private func performAnyOperation() throws {
        if generator.chance(0.35) { try beginFault() }
        let operations = [
            changeSettings, changeSettings, addPartition, redrive, redrive, resolveBlockingJobs, reset, reset, trim,
            compareReports,
        ]
        try generator.any(of: operations)()
        plannedCrash = nil
        for site in sites {
            try site.repair()
            try site.awaitHealth()
        }
        try checkHistory()
    }

    private enum Fault: CaseIterable {
        case kill, powerLoss, restart, crashDuringOperation, leaderMove
    }

    /// A broker of a cluster may stay down until the next operation has ended.
    private func beginFault() throws {
        let victim = generator.chance(0.2) ? mirror ?? site : site
        let member = generator.any(of: victim.members)
        let fault = generator.any(of: Fault.allCases.filter { $0 != .leaderMove || site.isCluster })
        driver.note("\(fault): broker \(member.id)")
        switch fault {
        case .kill:
            member.kill()
            model.counts.add(.crashed)
        case .powerLoss:
            member.losePower(using: &generator)
            model.counts.add(.crashed)
        case .restart:
            try victim.stop(member)
            model.counts.add(.restarted)
        case .crashDuringOperation:
            plannedCrash = (member, driver.simulation.now + .milliseconds(.random(in: 0...100, using: &generator)))
        case .leaderMove: try moveLeader()
        }
        if !victim.isCluster || generator.chance(0.5) { try victim.repair() }
    }

    private func crashIfPlanned() throws {
        guard let planned = plannedCrash, planned.time <= driver.simulation.now else { return }
        plannedCrash = nil
        try crash(planned.member)
    }

    func crash(_ member: ClusterMember) throws {
        driver.note("broker \(member.id) is killed, and starts")
        member.kill()
        try member.start()
        lastCrash = now
        model.counts.add(.crashed)
    }

    /// Gives a partition of the queue, or that of its coordinator, another leader.
    private func moveLeader() throws {
        let coordinator = TopicPartition(topic: "__consumer_offsets", partition: 0)
        let partition = generator.any(of: model.topicPartitions + [coordinator])
        let leader = try driver.eventually("moving") { try site.client.partitions()[partition]?.leaderId }
        let others = site.brokers.filter { $0 != leader }.shuffled(using: &generator)
        try driver.eventually("moving") {
            try site.client.move(partition, to: others + site.brokers.filter { $0 == leader })
            try site.client.call {
                $0.client.admin.reassignments.electPreferredLeaders(of: [partition], completion: $1)
            }
            guard try site.client.partitions()[partition]?.leaderId != leader else {
                throw NotYet("\(partition) keeps its leader")
            }
        }
        model.counts.add(.leaderMoved)
    }
}
