import MartletAdminCore
import MartletBugInjection
import MartletBytes
import MartletMetadata
import MartletModelSupport
import MartletRuntime

/// What happens in one life of a `GrayModelRun`.
enum GrayScenario: Sendable {
    /// One broker has the fault.
    case sickBroker(GrayFault)
    /// A healthy broker is killed while a sick one is demoted.
    case deathDuringDemotion
    /// A second broker gets sick while the first one still is.
    case twoSickBrokers
    /// A broker gets sick while another one has recovered, and is still demoted.
    case succession
    /// All brokers have the fault, so none stands out.
    case everywhere(GrayFault)
    case distantBroker
    /// A broker is cut from its peers while `martlet.demotion.enable` is false.
    case demotionDisabled

    static let general: [GrayScenario] =
        GrayFault.sickening.map(sickBroker) + [GrayFault.slowSyncs, .hangingSyncs, .pause].map(everywhere)
        + [.distantBroker, .demotionDisabled]
        + [GrayScenario.deathDuringDemotion, .twoSickBrokers, .succession].flatMap { [$0, $0] }
}

/// Three or five brokers, of which one is sick in most lives. Service has to return while the fault lasts, and a demotion
/// must do no harm.
package final class GrayModelRun: TimedModelRun {
    package static let lives = 3
    /// The default of `martlet.demotion.wait.ms`.
    private static let firstWait = Interval.seconds(30)
    /// The default of `replica.lag.time.max.ms`.
    private static let maximumLag = Interval.seconds(30)
    /// For changes of the metadata that have no promised time.
    private static let patience = Interval.seconds(15)

    private let driver: SimulationDriver
    private let site: Site
    private let injector: GrayFaultInjector
    private let history = Shared(RecordHistory())
    private let service: ServiceWorkload
    private var writers: [SiteClient] = []
    private let scenarios: [GrayScenario]
    private let shardCount: Int
    private let smallThresholds: Set<Threshold>
    private let hasQuietPeriods: Bool
    private var audit = DemotionAudit(minimums: ServiceWorkload.minimums)
    private var generator: SeededGenerator
    private var life = 0

    package var trace: [String] { driver.trace }
    package var duration: Interval { driver.simulation.duration }

    package convenience init(seed: UInt64) throws { try self.init(seed: seed, hasQuietPeriods: true) }

    package convenience init(seed: UInt64, hasQuietPeriods: Bool) throws {
        try self.init(seed: seed, focus: Focus(), hasQuietPeriods: hasQuietPeriods)
    }

    init(seed: UInt64, focus: Focus<GrayScenario>, hasQuietPeriods: Bool = false) throws {
        var generator = SeededGenerator(seed: seed)
        let driver = SimulationDriver(seed: generator.next())
        shardCount = generator.chance(0.6) ? 1 : 2
        let settings = [
            "martlet.shards": "\(shardCount)", "log.cleaner.backoff.ms": "15000",
            "log.retention.check.interval.ms": "300000",
            "martlet.demotion.wait.ms": "\(Self.firstWait.milliseconds)",
            "replica.lag.time.max.ms": "\(Self.maximumLag.milliseconds)",
            "leader.imbalance.check.interval.seconds": "20",
        ]
        let size = focus.clusterSizes?.first ?? (generator.chance(0.25) ? 5 : 3)
        let site = try Site(
            "east", firstID: 1, size: size, settings.merging(focus.settings) { $1 }, driver, seed: generator.next())
        service = try ServiceWorkload(in: site, driver, seed: generator.next())
        injector = GrayFaultInjector(of: site, in: driver.simulation)
        scenarios = focus.operations ?? GrayScenario.general
        smallThresholds = Threshold.small(withSeed: seed).union(focus.smallThresholds)
        self.driver = driver
        self.site = site
        self.hasQuietPeriods = hasQuietPeriods
        self.generator = generator
        site.checkMetadata = { [unowned self] in try audit.check($0) }
        driver.check = { [injector] in
            injector.advance()
            try site.checkDurability()
        }
        driver.checkLasting = { [history] in
            for member in site.members { try member.check() }
            if let failure = history.change({ $0.failure }) { throw failure }
        }
    }

    deinit {
        driver.check = {}
        driver.checkLasting = {}
        for writer in writers { writer.kill() }
        service.end()
        site.end()
    }

    package func live() throws {
        life += 1
        let scenario = generator.any(of: scenarios)
        driver.note("life \(life) begins: \(scenario); small: \(smallThresholds.map { "\($0)" }.sorted())")
        do {
            try Threshold.withSmall(smallThresholds) { try runLife(scenario) }
        } catch {
            throw ModelFailure("\(error); in \(scenario) of \(site.members.count) brokers")
        }
    }

    private func runLife(_ scenario: GrayScenario) throws {
        history.change { $0.isPaused = false }
        setBusy(true)
        if life == 1 {
            try site.createTopics()
            try service.start(using: &generator)
            writers = try site.startWriters(noting: history, using: &generator)
        }
        try service.calibrate()
        try site.awaitHealth()
        audit.beginLife()
        try play(scenario, with: site.members.shuffled(using: &generator))
        try repair()
        try awaitEndOfDemotion()
        try site.awaitHealth()
        try service.awaitSuccess(of: ServiceProbe.Operation.allCases, within: .seconds(60))
        service.setPause(nil)
        if hasQuietPeriods {
            let seconds = Int64.random(in: 60...7_200, using: &generator)
            driver.note("\(seconds) quiet seconds")
            try driver.pass(.seconds(seconds))
        }
        try site.settle(history)
        try site.compareReplicas(with: history)
    }

    /// Clients are busy around the beginning and the end of a fault. In between they cost little processor time.
    private func setBusy(_ isBusy: Bool) {
        history.change { $0.isQuiet = !isBusy }
        service.setPause(isBusy ? .milliseconds(250) : .seconds(4))
    }

    private func begin(_ fault: GrayFault, on member: ClusterMember, peer: ClusterMember) {
        let shard = Int.random(in: 0..<shardCount, using: &generator)
        driver.note("\(fault) on broker \(member.id); peer \(peer.id), shard \(shard) of \(shardCount)")
        injector.begin(fault, on: member, peer: peer, shard: shard)
    }

    private func repair() throws {
        driver.note("all faults end")
        audit.sickBroker = nil
        try injector.repair()
    }
}

// MARK: - Scenarios

extension GrayModelRun {
    /// - Parameter members: all of them, in a random order.
    private func play(_ scenario: GrayScenario, with members: [ClusterMember]) throws {
        let first = members[0]
        let second = members[1]
        switch scenario {
        case .sickBroker(let fault):
            let deadline = try sicken(first, with: fault, peer: second)
            if generator.chance(0.6) { try outlastWait(promptSince: deadline) }
            if fault.allowsReplication { try checkFloors() }
        case .deathDuringDemotion:
            try sicken(first, with: generator.any(of: GrayFault.allCases.filter(\.allowsReplication)), peer: second)
            try killAndRestart(second)
        case .twoSickBrokers:
            try sicken(first, with: generator.any(of: GrayFault.allCases.filter(\.allowsReplication)), peer: second)
            // When both faults end, the second broker may be the one that is accused last.
            audit.suspects.insert(second.node)
            begin(generator.any(of: [GrayFault.slowSyncs, .cutFromPeers, .pause]), on: second, peer: first)
            try driver.pass(.seconds(10))
        case .succession:
            try sicken(first, with: generator.any(of: GrayFault.sickening), peer: second)
            try repair()
            try driver.pass(Self.patience)
            let healthy = members.filter { $0.node != audit.demoted?.id }
            try sicken(healthy[0], with: generator.any(of: [GrayFault.slowSyncs, .cutFromPeers]), peer: healthy[1])
        case .everywhere(let fault):
            for member in members { begin(fault, on: member, peer: member) }
            try driver.pass(.milliseconds(Int64.random(in: 1_000...12_000, using: &generator)))
        case .distantBroker:
            begin(.distance, on: first, peer: second)
            try driver.pass(.seconds(10))
            try service.awaitSuccess(of: ServiceProbe.Operation.allCases, within: Self.patience)
        case .demotionDisabled:
            try setDemotionEnabled(false)
            begin(.cutFromPeers, on: first, peer: second)
            try driver.pass(.seconds(2))
            setBusy(false)
            try driver.pass(Self.maximumLag + Self.patience)
            try repair()
            try site.awaitHealth()
            try driver.pass(Self.patience)
            try setDemotionEnabled(true)
        }
    }

    /// Begins a fault, and checks that a broker is demoted and that service returns.
    ///
    /// - Returns: the time from which service has to be prompt.
    @discardableResult
    private func sicken(_ member: ClusterMember, with fault: GrayFault, peer: ClusterMember) throws -> MonotonicTime {
        let suspects = fault.concernsOneLink ? [member.node, peer.node] : [member.node]
        audit.suspects.formUnion(suspects)
        let deadline = driver.simulation.now + fault.recoveryTime
        begin(fault, on: member, peer: peer)
        try service.checkRecovery(by: deadline)
        guard let demoted = audit.demoted, suspects.contains(demoted.id) else {
            throw ModelFailure("demotion: none of the brokers \(suspects) is demoted")
        }
        audit.sickBroker = demoted.id
        return deadline
    }

    /// Lets the fault last for longer than its demotion would without symptoms.
    private func outlastWait(promptSince deadline: MonotonicTime) throws {
        setBusy(false)
        try driver.pass(demotionWait + .seconds(5))
        try service.checkNoPause(since: deadline)
    }

    private func killAndRestart(_ member: ClusterMember) throws {
        driver.note("broker \(member.id) is killed")
        // It may be accused before it is fenced.
        audit.suspects.insert(member.node)
        member.kill()
        try awaitMetadata("fencing") {
            audit.image?.isActive(member.node) == true ? "broker \(member.id) is active" : nil
        }
        try awaitMetadata("floor") { audit.partitionBelowFloor() }
        try service.awaitSuccess(of: ServiceProbe.Operation.recovering, within: Self.patience * 2)
        driver.note("broker \(member.id) starts")
        try member.start()
        try service.checkRecovery(by: driver.simulation.now + Self.patience)
        try checkFloors()
    }

    private func setDemotionEnabled(_ isEnabled: Bool) throws {
        try driver.eventually("setting") {
            try site.client.set("martlet.demotion.enable", "\(isEnabled)", of: .brokerDefaults)
        }
        try driver.pass(.seconds(1))
    }
}

// MARK: - Checks

extension GrayModelRun {
    /// The wait of the present demotion; zero if there is none.
    private var demotionWait: Interval { audit.demoted?.demotion?.evidence?.wait ?? .zero }

    /// The partitions that cannot spare the demoted replica have it, and take writes.
    private func checkFloors() throws {
        if let problem = audit.partitionBelowFloor() { throw ModelFailure("floor: \(problem)") }
        try service.awaitSuccess(of: [.writeAtFloor], within: Self.patience * 2)
    }

    /// To be called when the faults have just ended.
    private func awaitEndOfDemotion() throws {
        try driver.pass(.seconds(3))
        setBusy(false)
        try awaitMetadata("healing", within: demotionWait + Self.patience) {
            audit.demoted.map { "broker \($0.id) stays demoted" }
        }
        audit.suspects = []
    }

    /// Waits until `problem` returns nil.
    private func awaitMetadata(_ what: String, within time: Interval = patience, problem: () -> String?) throws {
        let end = driver.simulation.now + time
        while let problem = problem() {
            guard driver.simulation.now < end else { throw ModelFailure("\(what): \(problem)") }
            try driver.pass(.milliseconds(100))
        }
    }
}
