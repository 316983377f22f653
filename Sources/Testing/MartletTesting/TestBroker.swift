import Broker
import Files
import Glibc
import MartletConfiguration

/// A broker inside the process of a test, with its own port and its own directory. It serves clients as soon as `init`
/// returns.
///
///     let broker = try TestBroker()
///     defer { broker.stop() }
///     connect(to: broker.bootstrap)
public final class TestBroker {
    /// `127.0.0.1:PORT`, for a client's `bootstrap.servers`. The port stays the same after a restart.
    public var bootstrap: String { reservedPort.address }
    /// Reserved for the broker as long as this object lives, so nobody takes it during a restart.
    public var port: UInt16 { reservedPort.number }
    /// For a serializer's `schema.registry.url`, while a broker with `martlet.registry.listeners` runs: `127.0.0.1:0` will do.
    public var registryURL: String? { server?.registryEndpoints.first.map { "http://\($0)" } }
    /// The directory with the broker's data. `stop` removes it unless it was given to `init`.
    public let directory: String
    private let settings: [String: String]
    private let ownsDirectory: Bool
    private let reservedPort: ReservedPort
    private var server: BrokerServer?

    /// Starts a broker.
    ///
    /// - Parameters:
    ///   - settings: configuration keys and values, over the defaults. Two defaults differ from the broker's:
    ///     `log.dirs` is `directory`, and `group.initial.rebalance.delay.ms` is 0, so that the first member of a group
    ///     gets its partitions at once.
    ///   - directory: an existing data directory, which is kept; nil for a temporary one.
    /// - Throws: if a setting is invalid, or the broker cannot start.
    public init(settings: [String: String] = [:], directory: String? = nil) throws {
        self.settings = settings
        reservedPort = try ReservedPort()
        ownsDirectory = directory == nil
        self.directory = try directory ?? TestBroker.temporaryDirectory()
        try start()
    }

    /// Starts again after `stop(keepingData:)`, on the same port.
    ///
    /// - Throws: if the broker cannot start.
    public func start() throws {
        precondition(server == nil, "the broker is running already")
        var all = ["group.initial.rebalance.delay.ms": "0"].merging(settings) { _, own in own }
        all["listeners"] = "PLAINTEXT://\(bootstrap)"
        all["log.dirs"] = settings["log.dirs"] ?? directory
        var input = ConfigurationInput()
        input.arguments = all.map { .init(key: $0.key, value: $0.value) }
        server = try BrokerServer.start(BrokerConfiguration(input))
    }

    /// Stops the broker cleanly. Removes a temporary directory, unless its data is kept for another `start`.
    public func stop(keepingData: Bool = false) {
        server?.stop()
        server = nil
        if ownsDirectory, !keepingData { removeDirectory() }
    }

    /// Ends the broker as `kill -9` ends its process. Its data is kept for another `start`, which checks the logs.
    public func kill() {
        server?.kill()
        server = nil
    }

    var isRunning: Bool { server != nil }

    /// How many running brokers of its cluster the broker knows.
    func knownBrokerCount() throws -> Int { try server?.runningBrokerCount() ?? 0 }

    deinit {
        if server != nil { stop() }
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
