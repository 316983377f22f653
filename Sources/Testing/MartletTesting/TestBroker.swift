import Glibc
import MartletBroker
public import MartletClient
import MartletConfiguration
import MartletFiles
import Synchronization

/// A broker inside the process of a test, with its own port and its own directory. It serves clients as soon as `init`
/// returns.
///
///     let broker = try TestBroker()
///     defer { broker.stop() }
///     try await broker.withClient { client in try await client.admin.createTopic("orders") }
public final class TestBroker: Sendable {
    /// `127.0.0.1:PORT`, for a client's `bootstrap.servers`. The port stays the same after a restart.
    public var bootstrap: String { reservedPort.address }
    /// Reserved for the broker as long as this object lives, so nobody takes it during a restart.
    public var port: UInt16 { reservedPort.number }
    /// For a serializer's `schema.registry.url`, while a broker with a schema registry runs.
    public var registryURL: String? { server.withLock { $0 }?.registryEndpoints.first.map { "http://\($0)" } }
    /// The directory with the broker's data. `stop` removes it unless it was given to `init`.
    public let directory: String
    private let settings: [String: String]
    private let ownsDirectory: Bool
    private let reservedPort: ReservedPort
    private let registryPort: ReservedPort?
    private let server = Mutex<BrokerServer?>(nil)

    /// Starts a broker.
    ///
    /// - Parameters:
    ///   - settings: configuration keys and values, over the defaults. Two defaults differ from the broker's:
    ///     `log.dirs` is `directory`, and `group.initial.rebalance.delay.ms` is 0, so that the first member of a group
    ///     gets its partitions at once.
    ///   - schemaRegistry: whether it serves schemas too, on a port that stays the same after a restart.
    ///   - directory: an existing data directory, which is kept; nil for a temporary one.
    /// - Throws: if a setting is invalid, or the broker cannot start.
    public init(settings: [String: String] = [:], schemaRegistry: Bool = false, directory: String? = nil) throws {
        registryPort = schemaRegistry ? try ReservedPort() : nil
        self.settings = settings
        reservedPort = try ReservedPort()
        ownsDirectory = directory == nil
        self.directory = try directory ?? TestBroker.temporaryDirectory()
        try start()
    }

    /// The defaults of a client, except that consumers start at the oldest record and notice a rebalance sooner.
    public var clientConfiguration: KafkaClient.Configuration {
        var configuration = KafkaClient.Configuration(bootstrapServers: bootstrap)
        configuration.schemaRegistry = registryURL.map { .init(url: $0) }
        configuration.consumer.start = .earliest
        configuration.consumer.heartbeatInterval = .milliseconds(100)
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

    /// Starts again after `stop(keepingData:)`, on the same port. Does nothing if it is running.
    ///
    /// - Throws: if the broker cannot start.
    public func start() throws {
        var all = ["group.initial.rebalance.delay.ms": "0"].merging(settings) { _, own in own }
        all["listeners"] = "PLAINTEXT://\(bootstrap)"
        all["log.dirs"] = settings["log.dirs"] ?? directory
        if let registryPort { all["martlet.registry.listeners"] = registryPort.address }
        var input = ConfigurationInput()
        input.arguments = all.map { .init(key: $0.key, value: $0.value) }
        try server.withLock { $0 = try $0 ?? BrokerServer.start(BrokerConfiguration(input)) }
    }

    /// Stops the broker cleanly. Removes a temporary directory, unless its data is kept for another `start`.
    public func stop(keepingData: Bool = false) {
        server.withLock { $0.take()?.stop() }
        if ownsDirectory, !keepingData { removeDirectory() }
    }

    /// Ends the broker as `kill -9` ends its process. Its data is kept for another `start`, which checks the logs.
    public func kill() {
        server.withLock { $0.take()?.kill() }
    }

    var isRunning: Bool { server.withLock { $0 != nil } }

    /// How many running brokers of its cluster the broker knows.
    func knownBrokerCount() throws -> Int { try server.withLock { try $0?.runningBrokerCount() } ?? 0 }

    deinit {
        stop()
    }

    static func temporaryDirectory() throws(TestBrokerError) -> String {
        var template = Array("/tmp/martlet-test-XXXXXX".utf8CString)
        guard let path = mkdtemp(&template) else {
            throw TestBrokerError(description: "a temporary directory could not be created")
        }
        return String(cString: path)
    }

    private func removeDirectory() {
        try? RealFileSystem().removeDirectory(directory)
    }
}

/// Why a test broker or a test cluster did not start.
public struct TestBrokerError: Error, CustomStringConvertible {
    public let description: String
}
