import Bytes
import Configuration
import Files
import Runtime

/// A machine of a simulated cluster: its disk, and the broker that runs on it now.
final class ClusterMember {
    static let directory = "/data"

    let id: Int
    let address: SocketAddress
    private var input = ConfigurationInput()
    private let simulation: Simulation
    private let etcd: SimulatedEtcd
    private let audit: ReplicaAudit
    private(set) var disk: SimulatedFileSystem
    private(set) var broker: SimulatedBroker?

    init(
        _ id: Int, settings: [(String, String)], in simulation: Simulation, _ etcd: SimulatedEtcd,
        _ audit: ReplicaAudit,
        using generator: inout SeededGenerator
    ) throws {
        self.id = id
        self.simulation = simulation
        self.etcd = etcd
        self.audit = audit
        address = try ClusterMember.address(id)
        disk = SimulatedFileSystem(seed: generator.next())
        let own = [
            ("node.id", "\(id)"), ("listeners", "PLAINTEXT://\(address.hostText):9092"),
            ("log.dirs", ClusterMember.directory), ("martlet.metadata.store", "etcd://etcd:2379/test"),
        ]
        input.arguments = (own + settings).map { .init(key: $0.0, value: $0.1) }
    }

    static func address(_ machine: Int) throws -> SocketAddress {
        guard let address = SocketAddress("10.0.0.\(machine)", port: 9092) else {
            throw ModelFailure("there is no machine \(machine)")
        }
        return address
    }

    /// Begins to start the broker, on a machine that has power.
    func start() throws {
        simulation.withNetworkFaults { $0.join(address) }
        do {
            broker = try SimulatedBroker(BrokerConfiguration(input), at: address, on: disk, in: simulation, etcd: etcd)
            broker?.observeReplicas(audit.observe)
            (diskTrouble, hadDiskTrouble) = (nil, false)
        } catch {
            throw ModelFailure("start: broker \(id) does not start: \(error)")
        }
    }

    /// Throws where the broker has ended by itself.
    func check() throws {
        guard let broker else { return }
        if let failure = broker.failure { throw ModelFailure("broker \(id) has given up: \(failure)") }
        if case .failure(let error)? = broker.started {
            throw ModelFailure("start: broker \(id) does not start: \(error)")
        }
    }

    /// Ends the broker as `kill -9` does.
    func kill() {
        broker?.kill()
        broker = nil
        isPaused = false
        disk = disk.kill()
    }

    /// The machine loses power. Its peers are not told that their connections are gone.
    func losePower(using generator: inout SeededGenerator) {
        simulation.withNetworkFaults { $0.isolate(address) }
        broker?.kill()
        broker = nil
        isPaused = false
        disk = disk.crash(using: &generator, isJournaled: generator.chance(0.5))
    }

    /// The machine dies with its disk, and gets an empty one.
    func loseDisk(using generator: inout SeededGenerator) {
        losePower(using: &generator)
        disk = SimulatedFileSystem(seed: generator.next())
        input.arguments.append(.init(key: "martlet.log.dirs.accept.lost", value: "true"))
    }

    /// Somebody removes the directory of a partition while the machine is down.
    func losePartition(using generator: inout SeededGenerator) throws {
        losePower(using: &generator)
        guard let path = try ClusterMember.partitions(on: disk).randomElement(using: &generator) else { return }
        try disk.removeDirectory(path)
        try disk.syncDirectory(ClusterMember.directory)
    }

    /// The directories of the partitions that clients write to.
    static func partitions(on disk: SimulatedFileSystem) throws -> [String] {
        try disk.list(directory).filter { $0.hasPrefix("topic") && !$0.contains(".") }.map { "\(directory)/\($0)" }
    }

    var node: NodeID { NodeID(Int32(id)) }
    var hasStarted: Bool { if case .success? = broker?.started { true } else { false } }

    enum DiskTrouble {
        case full, hanging, failing
    }

    /// Whether this run of the broker had any. Its stop need not be a clean one then.
    private(set) var hadDiskTrouble = false

    /// Ends with the broker's process at the latest.
    var diskTrouble: DiskTrouble? {
        didSet {
            if diskTrouble != nil { hadDiskTrouble = true }
            broker?.setSyncsHanging(diskTrouble == .hanging)
            disk.withFaults { [diskTrouble] faults in
                faults = SimulatedFaults()
                if diskTrouble == .full { faults.script(.write, .full, times: .max) }
                if diskTrouble == .failing { faults.syncErrors = 0.5 }
            }
        }
    }

    var isPaused = false {
        didSet { broker?.setPaused(isPaused) }
    }

    /// Whether the broker can talk to etcd.
    func setCutOff(_ isCutOff: Bool) { etcd.setCutOff(isCutOff, address) }

    /// Whether its requests to etcd take seconds.
    func setSlow(_ isSlow: Bool) { etcd.setSlow(isSlow, address) }

    /// The broker has stopped.
    func close(isClean: Bool) {
        broker?.close(isClean: isClean)
        broker = nil
        disk = disk.kill()
    }
}
