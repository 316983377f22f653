import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletEtcdModels
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletRuntime
import MartletSimulatedDisk
import MartletSimulator
import Testing

/// Brokers that share an etcd. Everything runs on one thread, with a simulated clock.
final class SimulatedCluster {
    let simulation: Simulation
    let etcd = SimulatedEtcd()
    private(set) var brokers: [Int: SimulatedBroker] = [:]
    private(set) var disks: [Int: SimulatedFileSystem] = [:]
    private let settings: (Int) -> [String: String]

    /// - Parameter settings: of the broker with this id, besides those that every broker of the cluster needs.
    init(seed: UInt64, brokers count: Int, settings: @escaping (Int) -> [String: String] = { _ in [:] }) throws {
        simulation = Simulation(seed: seed)
        self.settings = settings
        for id in 1...count { try start(id) }
        wait { self.image.brokers.values.count { !$0.isFenced } == count }
    }

    var image: ClusterImage { etcd.image(of: "test") }

    /// - Parameter data: the log directory.
    func begin(_ id: Int, data: String = "/data", address: String? = nil) throws -> SimulatedBroker {
        let host = address ?? "10.0.0.\(id)"
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "node.id", value: "\(id)"), .init(key: "listeners", value: "PLAINTEXT://\(host):9092"),
            .init(key: "log.dirs", value: data), .init(key: "martlet.shards", value: "1"),
            .init(key: "martlet.metadata.store", value: "etcd://etcd:2379/test"),
            .init(key: "martlet.log.dirs.accept.lost", value: "true"),
        ]
        input.arguments += settings(id).map { .init(key: $0.key, value: $0.value) }
        let disk = disks[id] ?? SimulatedFileSystem(seed: UInt64(id))
        disks[id] = disk
        return try SimulatedBroker(
            BrokerConfiguration(input), at: try #require(SocketAddress(host, port: 0)), on: disk, in: simulation,
            etcd: etcd)
    }

    func start(_ id: Int) throws {
        let broker = try begin(id)
        brokers[id] = broker
        wait { broker.started != nil }
        #expect(try broker.started?.get().count == 1)
    }

    func withDisk(_ id: Int, _ change: (inout SimulatedFaults) -> Void) { disks[id]?.withFaults(change) }

    func kill(_ id: Int) {
        brokers.removeValue(forKey: id)?.kill()
        disks[id] = disks[id]?.kill()
    }

    /// The next start of a broker gets a copy of its disk.
    func copyDisk(_ id: Int) { disks[id] = disks[id]?.kill() }

    /// The files that a broker has at this moment.
    func snapshot(of id: Int) throws -> SimulatedFileSystem {
        let disk = try #require(disks[id])
        let snapshot = SimulatedFileSystem(seed: UInt64(id))
        func copy(_ path: String) throws {
            guard try disk.status(path)?.isDirectory == true else {
                return try snapshot.replace(path, with: try disk.readAll(path) ?? [], sync: true)
            }
            try snapshot.createDirectory(path)
            for name in try disk.list(path) { try copy("\(path)/\(name)") }
        }
        try copy("/data")
        return snapshot
    }

    /// The next start of a broker gets this disk.
    func setBack(_ id: Int, to snapshot: SimulatedFileSystem) { disks[id] = snapshot }

    /// - Returns: how many milliseconds it took.
    @discardableResult
    func stop(_ id: Int) -> Int64 {
        guard let broker = brokers.removeValue(forKey: id) else { return 0 }
        let isClean = broker.stop(within: .seconds(5))
        let time = wait { isClean() != nil }
        #expect(isClean() == true)
        broker.close(isClean: isClean() ?? false)
        return time
    }

    /// - Returns: how many milliseconds it took.
    @discardableResult
    func wait(_ condition: () -> Bool) -> Int64 {
        let start = simulation.now
        while !condition() {
            guard simulation.now - start < .seconds(60), simulation.step() else {
                Issue.record("it does not happen")
                break
            }
        }
        return (simulation.now - start).milliseconds
    }

    func pass(_ time: Interval) {
        let end = simulation.now + time
        while simulation.now < end, simulation.step(until: end) {}
    }

    func partition(_ topic: String) -> PartitionState? { image.topics[topic]?.partitions.first }

    /// Cuts the connections of a broker to etcd and to the other brokers. Clients still reach it.
    func cutOff(_ id: Int) throws {
        let address = try #require(SocketAddress("10.0.0.\(id)", port: 0))
        let others = try brokers.keys.filter { $0 != id }.map { try #require(SocketAddress("10.0.0.\($0)", port: 0)) }
        simulation.withNetworkFaults { faults in
            for other in others {
                faults.cut(from: address, to: other)
                faults.cut(from: other, to: address)
            }
        }
        etcd.setCutOff(true, address)
    }

    func reconnect(_ id: Int) throws {
        simulation.withNetworkFaults { $0.restoreLinks() }
        etcd.setCutOff(false, try #require(SocketAddress("10.0.0.\(id)", port: 0)))
    }

    func isFenced(_ id: Int) -> Bool { image.brokers[NodeID(Int32(id))]?.isFenced ?? true }
}
