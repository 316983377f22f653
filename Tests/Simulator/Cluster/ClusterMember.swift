import MartletBucketModels
import MartletBytes
import MartletConfiguration
import MartletEtcdModels
import MartletFiles
import MartletModelSupport
import MartletReplication
import MartletRuntime
import MartletSimulatedDisk

/// A machine of a simulated cluster: its disk, and the broker that runs on it now.
final class ClusterMember {
    static let directory = "/data"
    /// With this setting, a demotion ends at most 10 s after its fault, also after many relapses.
    static let shortDemotions = ("martlet.demotion.wait.ms", "500")

    let id: Int
    let address: SocketAddress
    private var input = ConfigurationInput()
    private let simulation: Simulation
    private let etcd: SimulatedEtcd
    /// For a broker whose settings name an object store.
    var bucket: SimulatedBucket?
    private let observe: @Sendable (Partition) -> Void
    private(set) var disk: SimulatedFileSystem
    private(set) var broker: SimulatedBroker?

    /// - Parameters:
    ///   - isAlone: whether the broker begins without etcd.
    ///   - observe: is shown each replica at the end of every tick.
    init(
        _ id: Int, settings: [(String, String)], isAlone: Bool = false, in simulation: Simulation,
        _ etcd: SimulatedEtcd, using generator: inout SeededGenerator, observe: @escaping @Sendable (Partition) -> Void
    ) throws {
        self.id = id
        self.simulation = simulation
        self.etcd = etcd
        self.observe = observe
        address = try ClusterMember.address(id)
        disk = SimulatedFileSystem(seed: generator.next())
        let own = [
            ("node.id", "\(id)"), ("listeners", "PLAINTEXT://\(address.hostText):9092"),
            ("log.dirs", ClusterMember.directory),
        ]
        let store = isAlone ? [] : [("martlet.metadata.store", GrowthMachine.store)]
        input.arguments = (own + store + settings + writeAheadSettings(using: &generator)).map {
            .init(key: $0.0, value: $0.1)
        }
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
            broker = try SimulatedBroker(
                BrokerConfiguration(input), at: address, on: disk, in: simulation, etcd: etcd, bucket: bucket)
            broker?.observeReplicas(observe)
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
        // The others rejoin by themselves, once their partitions have running leaders.
        if id.isMultiple(of: 2) { acceptLostDirectories() }
    }

    /// Lets the broker start without its disk, even if it had the only replica of a partition.
    func acceptLostDirectories() { input.arguments.append(.init(key: "martlet.log.dirs.accept.lost", value: "true")) }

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

    /// Whether a name in the log directory is that of a partition.
    static func isPartitionDirectory(_ name: String) -> Bool { Int(name.split(separator: "-").last ?? "") != nil }

    var node: NodeID { NodeID(Int32(id)) }
    var hasStarted: Bool { if case .success? = broker?.started { true } else { false } }

    enum DiskTrouble: Equatable {
        case full, hanging, failing
        /// Each write to a log takes this long.
        case slow(Interval)
        /// Each sync takes this long. Only the threads that sync wait for it.
        case slowSyncs(Interval)
        /// Writes to logs are slow, and some of them find no space.
        case brieflyFull(seed: UInt64)
        /// Writes to logs are quick, so the shards make them, and some of them find no space.
        case nearlyFull(seed: UInt64)
    }

    /// Whether this run of the broker had any. Its stop need not be a clean one then.
    private(set) var hadDiskTrouble = false

    /// Ends with the broker's process at the latest.
    var diskTrouble: DiskTrouble? {
        didSet {
            if diskTrouble != nil { hadDiskTrouble = true }
            broker?.setSyncsHanging(diskTrouble == .hanging)
            if case .slowSyncs(let time)? = diskTrouble {
                broker?.setSyncDelay(time)
            } else {
                broker?.setSyncDelay(.zero)
            }
            disk.withFaults { [diskTrouble] faults in
                faults = SimulatedFaults()
                switch diskTrouble {
                case .full?: faults.script(.write, .full, times: .max)
                case .failing?: faults.syncErrors = 0.5
                case .slow(let time)?: faults.delayLogWrites(by: time)
                case .brieflyFull(let seed)?:
                    faults.delayLogWrites(by: .milliseconds(30))
                    faults.refuseSomeLogWrites(seed: seed)
                case .nearlyFull(let seed)?: faults.refuseSomeLogWrites(seed: seed)
                case .hanging?, .slowSyncs?, nil: break
                }
            }
        }
    }

    /// Ends all faults of this machine, and starts its broker if that has ended.
    func repair() throws {
        setCutOff(false)
        setSlow(false)
        isPaused = false
        blockedShard = nil
        // Only a restart makes a broker trust such a disk again.
        if diskTrouble == .failing { kill() }
        diskTrouble = nil
        simulation.withNetworkFaults { $0.join(address) }
        if broker == nil { try start() }
    }

    var isPaused = false {
        didSet { broker?.setPaused(isPaused) }
    }

    /// A shard that does not end its tick.
    var blockedShard: Int? {
        didSet {
            if let oldValue { broker?.setHanging(false, shard: oldValue) }
            if let blockedShard { broker?.setHanging(true, shard: blockedShard) }
        }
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

extension SimulatedFaults {
    fileprivate mutating func refuseSomeLogWrites(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        for _ in 0..<20 {
            script(.write, on: ".log", .full, skipping: Int.random(in: 0..<100, using: &generator))
        }
    }

    fileprivate mutating func delayLogWrites(by time: Interval) {
        beforeWrite = { path in if path.hasSuffix(".log") { Simulation.block(for: time) } }
    }
}
