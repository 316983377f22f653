import Glibc
public import MartletClient
import MartletFiles
import Synchronization

/// Several brokers inside the process of a test, which are one cluster. They share an etcd, which the cluster starts and ends.
///
///     let cluster = try TestCluster(brokers: 3)
///     defer { cluster.stop() }
///     connect(to: cluster.bootstrap)
///     cluster.kill(2)
///
/// The ids of the brokers (`node.id`) begin with 1.
public final class TestCluster: Sendable {
    /// `127.0.0.1:PORT` of every broker, separated by commas, for a client's `bootstrap.servers`. The ports stay the same after a
    /// restart.
    public var bootstrap: String { brokers.map(\.bootstrap).joined(separator: ",") }
    private let directory: String
    private let started = Mutex<[TestBroker]>([])
    private let etcd = Mutex<EtcdProcess?>(nil)
    private var brokers: [TestBroker] { started.withLock { $0 } }

    /// Starts a cluster. It serves clients as soon as `init` returns.
    ///
    /// - Parameters:
    ///   - count: how many brokers it has.
    ///   - settings: configuration keys and values of all brokers, over the defaults.
    ///   - own: returns further settings of the broker with an id, such as `["broker.rack": "a"]`.
    ///   - etcd: the program; nil for the one in PATH.
    /// - Throws: `TestBrokerError` if there is no etcd.
    public init(
        brokers count: Int = 3, settings: [String: String] = [:], own: (_ id: Int) -> [String: String] = { _ in [:] },
        etcd program: String? = nil
    ) throws {
        precondition(count > 0, "a cluster has brokers")
        directory = try TestBroker.temporaryDirectory()
        do {
            let address = try etcd.withLock {
                let process = try EtcdProcess(program, in: directory)
                let address = process.address
                $0 = process
                return address
            }
            for id in 1...count {
                var all = settings.merging(own(id)) { _, own in own }
                all["node.id"] = "\(id)"
                all["martlet.metadata.store"] = "etcd://\(address)/test"
                let broker = try TestBroker(settings: all, directory: "\(directory)/broker-\(id)")
                started.withLock { $0.append(broker) }
            }
            try waitForEachOther()
        } catch {
            stop()
            throw error
        }
    }

    /// As `TestBroker.clientConfiguration`, with the addresses of all brokers.
    public var clientConfiguration: KafkaClient.Configuration {
        var configuration = broker(1).clientConfiguration
        configuration.bootstrapServers = bootstrap
        return configuration
    }

    /// Runs `body` with a client that has `clientConfiguration`.
    ///
    /// - Throws: what `body` throws, or a `KafkaError` if no broker runs.
    @discardableResult
    public func withClient<Value>(_ body: (KafkaClient) async throws -> Value) async throws -> Value {
        defer { extendLifetime(self) }
        return try await KafkaClient.withClient(clientConfiguration, body)
    }

    /// `127.0.0.1:PORT` of one broker.
    public func bootstrap(of id: Int) -> String { broker(id).bootstrap }

    /// Stops a broker cleanly: others take over what it leads. Its data is kept.
    public func stop(_ id: Int) { broker(id).stop(keepingData: true) }

    /// Ends a broker as `kill -9` ends its process: it hands nothing over, and others have to notice.
    public func kill(_ id: Int) { broker(id).kill() }

    /// Starts a broker again after `stop` or `kill`. After `kill` that takes some seconds, until the cluster has noticed.
    ///
    /// - Throws: if the broker cannot start.
    public func start(_ id: Int) throws {
        try broker(id).start()
        try waitForEachOther()
    }

    /// Ends all brokers and etcd, and removes their data.
    public func stop() {
        for broker in brokers where broker.isRunning { broker.kill() }
        etcd.withLock { $0.take()?.stop() }
        try? RealFileSystem().removeDirectory(directory)
    }

    deinit {
        stop()
    }

    private func broker(_ id: Int) -> TestBroker {
        precondition(brokers.indices.contains(id - 1), "there is no broker \(id)")
        return brokers[id - 1]
    }

    /// The brokers learn of each other one by one. A topic that is created before could lack replicas.
    private func waitForEachOther() throws {
        var running: [TestBroker] { brokers.filter(\.isRunning) }
        while try !running.allSatisfy({ try $0.knownBrokerCount() >= running.count }) { usleep(2_000) }
    }
}
