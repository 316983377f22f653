import MartletBytes
import MartletModelSupport
import MartletRuntime
import MartletTransactionCoordinator

/// Starts the clients of transactions, and checks that everything settles once they begin no more.
final class TransactionWorkload {
    private let simulation: Simulation
    private let brokers: [SocketAddress]
    private let address: SocketAddress
    private let world: SharedModel
    private let offsetsPartitions: Int
    private var generator: SeededGenerator
    private var producerCount = 0
    private var processes: [SimulatedProcess] = []

    /// - Parameter address: the machine of all these clients.
    init(
        at address: SocketAddress, of brokers: [SocketAddress], offsetsPartitions: Int, _ world: SharedModel,
        in simulation: Simulation, seed: UInt64
    ) {
        (self.address, self.brokers, self.offsetsPartitions) = (address, brokers, offsetsPartitions)
        (self.world, self.simulation) = (world, simulation)
        generator = SeededGenerator(seed: seed)
    }

    /// A producer of each version, and two that take a third id from each other.
    func startRandomProducers() throws {
        let rivals = (0..<2).map { _ in ("shared", generator.chance(0.5) ? TransactionVersion.one : .two) }
        for (id, version) in [("tv1", .one), ("tv2", .two)] + rivals {
            let timeout: Int32 = [200, 1_000, 8_000].randomElement(using: &generator) ?? 0
            try startProducer(TransactionalIdentity(id: id, version: version, timeoutMs: timeout), .random)
        }
    }

    func startProducer(_ identity: TransactionalIdentity, _ script: TransactionalProducerMachine.Script) throws {
        producerCount += 1
        world.change { model in
            model.transactions.busyProducers.insert(producerCount)
            model.transactions.ids[identity.id] = model.transactions.ids[identity.id] ?? ProducerInstances()
        }
        let machine = TransactionalProducerMachine(producerCount, identity, script, seed: generator.next())
        let process = try simulation.startClient(named: identity.id, at: address) {
            [brokers, world, seed = generator.next()] loop in
            TransactionalClient(machine, loop, brokers, world, seed: seed).goOn()
        }
        processes.append(process)
    }

    func startInspectors() throws {
        processes += try brokers.map {
            try start(InspectorMachine(offsetsPartitions: offsetsPartitions, seed: generator.next()), of: $0)
        }
    }

    func killClients() { for process in exchange(&processes, with: []) { simulation.kill(process) } }

    private func start(_ machine: some ClientMachine, of broker: SocketAddress) throws -> SimulatedProcess {
        try ClientProcess.start(
            machine, named: "reader", at: address, of: [broker], world, in: simulation, seed: generator.next())
    }

    // MARK: Settling

    /// Has the producers end their transactions, and reads all that they have written. The brokers have to be whole.
    ///
    /// - Parameter wait: steps the simulation until a condition is met or its patience ends.
    func settle(_ wait: (() -> Bool) throws -> Void) throws {
        func expectNo(_ problem: @escaping (ClusterModel) -> String?) throws {
            world.change { $0.transactions.inspection = Inspection() }
            try wait { world.change { problem($0) } == nil }
            if let found = world.change({ problem($0) }) { throw ModelFailure("settling: \(found)") }
        }
        world.change { $0.transactions.isSettling = true }
        try expectNo { $0.transactions.busyProducers.min().map { "producer \($0) does not come to an end" } }
        try expectNo(openTransaction)
        try expectNo(unstablePartition)
        let ids = brokers.indices.map { 100 + $0 }
        world.change { for id in ids { $0.readEnds[id] = nil } }
        let readers = try zip(ids, brokers).map {
            try start(ConsumerMachine($0, readsCommitted: true, seed: generator.next()), of: $1)
        }
        try expectNo { $0.isRead(upTo: $0.ends, by: ids) ? nil : "what was promised cannot be read" }
        for reader in readers { simulation.kill(reader) }
        // Each transaction has records, so all outcomes are known by now.
        try expectNo(wrongOffset)
        world.change { $0.transactions.isSettling = false }
    }

    private func openTransaction(_ model: ClusterModel) -> String? {
        for id in model.transactions.ids.keys.sorted() {
            guard let state = model.transactions.inspection.states[id] else { return "\(id) is not described" }
            if state == "Ongoing" || state.hasPrefix("Prepare") { return "\(id) stays in \(state)" }
        }
        return nil
    }

    private func unstablePartition(_ model: ClusterModel) -> String? {
        let topics = InspectorMachine.topics(model, offsetsPartitions: offsetsPartitions)
        let (ends, stable) = (model.transactions.inspection.ends, model.transactions.inspection.stableEnds)
        return topics.flatMap { name, count in (0..<count).map { "\(name)-\($0)" } }
            .first { ends[$0] == nil || stable[$0] != ends[$0] }
            .map { "the last stable offset of \($0) is \(stable[$0] ?? -1), its end \(ends[$0] ?? -1)" }
    }

    private func wrongOffset(_ model: ClusterModel) -> String? {
        let (history, found) = (model.transactions, model.transactions.inspection.offsets)
        return history.groups.keys.filter { found[$0] != history.offset(of: $0) }.min().map {
            "the stable offset of \($0) is \(found[$0], default: "not told"), and \(history.offset(of: $0)) was committed"
        }
    }
}
