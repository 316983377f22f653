import MartletBugInjection
import MartletBytes
import MartletConfiguration
import MartletEtcdModels
import MartletFiles
import MartletMetadata
import MartletModelSupport
import MartletRuntime
import MartletSimulatedDisk

/// A whole broker with its clients, on one thread: processes of a simulation that talk over its network. The broker has several
/// lives on one disk, and its clients outlive it. What they were promised holds in each life.
package struct BrokerModelRun: TimedModelRun {
    /// How a life ends in a run with a focus.
    enum Ending {
        /// In the middle of the clients' work.
        case kill
        /// Soon after the broker has begun to serve.
        case earlyPowerLoss
    }

    package static let lives = 6
    private static let directories = ["/a", "/b"]
    /// How long a stop may take, and how long a start.
    private static let patience = Interval.seconds(5)

    private let simulation: Simulation
    private let world = SharedModel()
    private let configuration: BrokerConfiguration
    private let address: SocketAddress
    /// For a broker that becomes the first one of a cluster.
    private let etcd: SimulatedEtcd?
    private var generator: SeededGenerator
    private var disk: SimulatedFileSystem
    private var workload: TransactionWorkload?
    /// nil leaves the faults and the end of each life to the seed.
    private let endings: [Ending]?
    private var life = 0
    private let smallThresholds: Set<Threshold>
    /// A write or a sync fails in this life.
    private var isDiskBroken = false

    package private(set) var crashes = 0
    package var acknowledged: Int { world.change { $0.acknowledged } }
    var hasGrown: Bool { world.change { $0.hasGrown } }
    var hasShrunk: Bool { world.change { $0.hasShrunk } }
    package var trace: [String] { world.change { $0.trace } }
    /// Differs where two runs of one seed do.
    package var fingerprint: UInt64 { simulation.fingerprint }
    package var steps: Int { simulation.steps }
    package var duration: Interval { simulation.duration }

    package init(seed: UInt64) throws { try self.init(seed: seed, etcd: nil) }

    init(seed: UInt64, etcd: SimulatedEtcd?, hasTransactions: Bool = false, focus: Focus<Ending> = Focus()) throws {
        endings = focus.operations
        self.etcd = etcd
        generator = SeededGenerator(seed: seed)
        smallThresholds = Threshold.small(withSeed: seed).union(focus.smallThresholds)
        simulation = Simulation(seed: generator.next())
        disk = SimulatedFileSystem(seed: generator.next())
        address = try BrokerModelRun.address(1)
        configuration = try BrokerModelRun.configuration(
            hasTransactions: hasTransactions, fixedSettings: focus.settings, using: &generator)
        try start(TopicCreator(count: Int.random(in: 1...4, using: &generator), seed: generator.next()), machine: 2)
        if hasTransactions { try startTransactions() } else { try startClients() }
    }

    private static func configuration(
        hasTransactions: Bool, fixedSettings: [String: String], using generator: inout SeededGenerator
    ) throws
        -> BrokerConfiguration
    {
        var input = ConfigurationInput()
        let directories = directories.prefix(Int.random(in: 1...2, using: &generator))
        var settings = [
            ("listeners", "PLAINTEXT://10.0.0.1:9092"), ("log.dirs", directories.joined(separator: ",")),
            ("martlet.shards", "2"), ("offsets.topic.num.partitions", "2"),
            ("group.initial.rebalance.delay.ms", generator.chance(0.5) ? "0" : "500"),
        ]
        if hasTransactions {
            settings.append(("transaction.state.log.num.partitions", "2"))
            // The topics of the coordinators are compacted within a run.
            if generator.chance(0.5) { settings += [("log.roll.ms", "300"), ("log.cleaner.backoff.ms", "200")] }
        }
        settings += writeAheadSettings(using: &generator)
        settings.removeAll { fixedSettings[$0.0] != nil }
        settings += fixedSettings.sorted(by: <).map { ($0, $1) }
        input.arguments = settings.map { .init(key: $0.0, value: $0.1) }
        return try BrokerConfiguration(input)
    }

    private static func address(_ machine: Int) throws -> SocketAddress {
        guard let address = SocketAddress("10.0.0.\(machine)", port: 9092) else {
            throw ModelFailure("there is no machine \(machine)")
        }
        return address
    }

    private mutating func startTransactions() throws {
        try start(ConsumerMachine(readsCommitted: true, seed: generator.next()), machine: 3)
        workload = try TransactionWorkload(
            at: BrokerModelRun.address(4), of: [address], offsetsPartitions: 2, world, in: simulation,
            seed: generator.next())
        try workload?.startRandomProducers()
        try workload?.startInspectors()
    }

    private mutating func startClients() throws {
        try start(ProducerMachine(seed: generator.next()), machine: 3)
        try start(IdempotentProducerMachine(seed: generator.next()), machine: 4)
        try start(ConsumerMachine(seed: generator.next()), machine: 5)
        for member in 0..<2 as Range<Int32> {
            let machine = GroupMemberMachine(of: "group", partition: member, seed: generator.next())
            try start(machine, machine: 6 + Int(member))
        }
        try start(RecreatedTopicMachine(seed: generator.next()), machine: 8)
        if let etcd { try start(GrowthMachine(etcd, seed: generator.next()), machine: 9) }
    }

    private mutating func start(_ client: some ClientMachine, machine: Int) throws {
        try ClientProcess.start(
            client, named: "client\(machine)", at: BrokerModelRun.address(machine), of: [address], world,
            in: simulation,
            seed: generator.next())
    }

    // MARK: A life

    package mutating func live() throws {
        try Threshold.withSmall(smallThresholds) { try runLife() }
    }

    private mutating func runLife() throws {
        life += 1
        note("life \(life) begins; small thresholds: \(smallThresholds.map { "\($0)" }.sorted())")
        if let ending = endings?.randomElement(using: &generator) { return try runLife(until: ending) }
        isDiskBroken = false
        let settles = workload != nil && (life == BrokerModelRun.lives || generator.chance(0.15))
        if !settles { injectFaults() }
        do {
            let broker = try SimulatedBroker(configuration, at: address, on: disk, in: simulation, etcd: etcd)
            if !settles, generator.chance(0.1) {
                try interrupt(in: "the start")
            } else if try serves(broker), try works(settling: settles) {
                if generator.chance(0.4), try stops(broker) { return }
            }
            end(broker)
        } catch let failure as ModelFailure {
            throw failure
        } catch {
            guard isPowerCut else { throw ModelFailure("start: the broker does not start: \(error)") }
            crash()
        }
    }

    private mutating func runLife(until ending: Ending) throws {
        let broker = try SimulatedBroker(configuration, at: address, on: disk, in: simulation, etcd: etcd)
        _ = try serves(broker)
        switch ending {
        case .kill:
            try readEverything()
            _ = try isInterrupted(afterSteps: Int.random(in: 0..<1_500, using: &generator))
            note("kill")
            disk = disk.kill()
        case .earlyPowerLoss:
            _ = try isInterrupted(afterSteps: Int.random(in: 0..<100, using: &generator))
            crash()
        }
        broker.kill()
    }

    /// Lets the clients work for a while. False where the power is cut meanwhile.
    private mutating func works(settling: Bool) throws -> Bool {
        if settling { try workload?.settle { try step(atMost: .seconds(60), until: $0) } }
        if try isInterrupted(afterSteps: Int.random(in: 0..<1_500, using: &generator)) { return false }
        guard workload != nil else {
            try readEverything()
            return true
        }
        if !isDiskBroken, generator.chance(0.3) {
            isDiskBroken = true
            let count = Int.random(in: 1...5, using: &generator)
            note("\(count) writes find no space")
            disk.withFaults { $0.script(.write, .full, times: count) }
        }
        return try !isInterrupted(afterSteps: Int.random(in: 0..<2_500, using: &generator))
    }

    private mutating func injectFaults() {
        if generator.chance(0.2) {
            let changes = Int.random(in: 0..<Int.random(in: 1..<1_000, using: &generator), using: &generator)
            note("power is cut after \(changes) changes")
            disk.cutPower(afterChanges: changes)
        } else if generator.chance(0.15) {
            isDiskBroken = true
            let operation = [FileOperation.sync, .write, .syncFileSystem].randomElement(using: &generator) ?? .sync
            let skipped = Int.random(in: 0..<200, using: &generator)
            note("\(operation) number \(skipped) fails")
            disk.withFaults { $0.script(operation, .broken, skipping: skipped) }
        }
    }

    /// Waits until the broker serves. False where it ends before.
    private func serves(_ broker: SimulatedBroker) throws -> Bool {
        try step(atMost: .seconds(60)) { broker.started != nil }
        if isPowerCut { return false }
        switch broker.started {
        case .success?:
            if let etcd, !etcd.isAway, hasGrown, etcd.image(of: "test").brokers[1]?.isFenced != false {
                throw ModelFailure("start: the metadata in etcd does not have the broker")
            }
            return true
        case _ where isDiskBroken: return false
        case .failure(let error)?: throw ModelFailure("start: the broker does not start: \(error)")
        case nil: throw ModelFailure("start: the broker does not serve after 60 s")
        }
    }

    /// What was promised before can be read now.
    private func readEverything() throws {
        let ends = world.change { $0.ends }
        let isRead = { [world] in world.change { $0.isRead(upTo: ends, by: [0]) } }
        // Partitions in a log directory that has failed are served again after the next start.
        try step(atMost: isDiskBroken ? .seconds(1) : .seconds(60), until: isRead)
        guard isPowerCut || isDiskBroken || isRead() else {
            throw ModelFailure("reading: what was promised cannot be read within 60 s")
        }
    }

    /// Stops the broker cleanly. False where it was interrupted.
    private mutating func stops(_ broker: SimulatedBroker) throws -> Bool {
        note("stop")
        let began = simulation.now
        let isClean = broker.stop(within: BrokerModelRun.patience)
        if generator.chance(0.3) {
            try interrupt(in: "the stop")
            return false
        }
        try step(atMost: .seconds(60)) { isClean() != nil }
        if isPowerCut { return false }
        guard let isClean = isClean() else { throw ModelFailure("stop: the broker does not stop within 60 s") }
        if !isClean, isDiskBroken { return false }
        guard isClean else { throw ModelFailure("stop: not everything is durable") }
        // No client asks for a wait as long as this. But changes of the metadata may wait for etcd.
        guard etcd != nil || simulation.now < began + BrokerModelRun.patience else {
            throw ModelFailure("stop: a request got no response in \((simulation.now - began).milliseconds) ms")
        }
        try step(atMost: .seconds(1)) { [world] in world.change { $0.connections } == 0 }
        let connections = world.change { $0.connections }
        guard connections == 0 else { throw ModelFailure("stop: \(connections) connections were not closed") }
        broker.close(isClean: isClean)
        for path in configuration.logDirectories
        where try !isDiskBroken && disk.status("\(path)/.kafka_cleanshutdown") == nil {
            throw ModelFailure("stop: the clean stop is not noted in \(path)")
        }
        note("stopped")
        disk = disk.kill()
        return true
    }

    private mutating func end(_ broker: SimulatedBroker) {
        if isPowerCut || generator.chance(0.7) {
            crash()
        } else {
            note("kill")
            disk = disk.kill()
        }
        broker.kill()
    }

    private mutating func crash() {
        note("power loss")
        crashes += 1
        disk = disk.crash(using: &generator, isJournaled: generator.chance(0.5))
    }

    // MARK: Steps

    private var isPowerCut: Bool { (try? disk.status("/")) == nil }

    private func note(_ text: String) {
        let moment = simulation.now.nanoseconds / 1_000
        world.change { $0.note("\(moment): \(text)") }
    }

    /// Makes some steps, after which the broker is to end in the middle of what it does.
    private mutating func interrupt(in phase: String) throws {
        let steps = Int.random(in: 0..<300, using: &generator)
        note("\(phase) ends after \(steps) steps")
        _ = try isInterrupted(afterSteps: steps)
    }

    /// Makes so many steps, or fewer where the power is cut before: then it is true.
    private func isInterrupted(afterSteps count: Int) throws -> Bool {
        let end = simulation.steps + count
        try step(atMost: .seconds(600)) { [simulation] in simulation.steps >= end }
        return isPowerCut
    }

    /// Steps until `condition` is met, the power is cut or the time is up.
    private func step(atMost time: Interval, until condition: () -> Bool) throws {
        let limit = simulation.now + time
        while !condition(), !isPowerCut, simulation.now < limit {
            simulation.step(until: limit)
            if let failure = world.change({ $0.failure }) { throw failure }
        }
    }
}
