import Files
import Glibc

/// Several brokers inside the process of a test, which are one cluster. They share an etcd, which the cluster starts and ends.
///
///     let cluster = try TestCluster(brokers: 3)
///     defer { cluster.stop() }
///     connect(to: cluster.bootstrap)
///     cluster.kill(2)
///
/// The ids of the brokers (`node.id`) begin with 1.
public final class TestCluster {
    /// `127.0.0.1:PORT` of every broker, separated by commas, for a client's `bootstrap.servers`. The ports stay the same after a
    /// restart.
    public var bootstrap: String { brokers.map(\.bootstrap).joined(separator: ",") }
    private let directory: String
    private var brokers: [TestBroker] = []
    private var etcd: EtcdProcess?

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
            let etcd = try EtcdProcess(program, in: directory)
            self.etcd = etcd
            for id in 1...count {
                var all = settings.merging(own(id)) { _, own in own }
                all["node.id"] = "\(id)"
                all["martlet.metadata.store"] = "etcd://\(etcd.address)/test"
                brokers.append(try TestBroker(settings: all, directory: "\(directory)/broker-\(id)"))
            }
            try waitForEachOther()
        } catch {
            stop()
            throw error
        }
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
        etcd?.stop()
        etcd = nil
        try? RealFileSystem().removeDirectory(directory)
    }

    deinit {
        if etcd != nil { stop() }
    }

    private func broker(_ id: Int) -> TestBroker {
        precondition(brokers.indices.contains(id - 1), "there is no broker \(id)")
        return brokers[id - 1]
    }

    /// The brokers learn of each other one by one. A topic that is created before could lack replicas.
    private func waitForEachOther() throws {
        let running = brokers.filter(\.isRunning)
        while try !running.allSatisfy({ try $0.knownBrokerCount() >= running.count }) { usleep(2_000) }
    }
}
