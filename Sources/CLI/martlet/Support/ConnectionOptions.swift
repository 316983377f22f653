import ArgumentParsing
import Glibc
import KafkaClientCore
import KafkaConnections
import Runtime

/// The options for connecting to a cluster.
struct ConnectionOptions: ParsableArguments {
    @Option(
        name: .customLong("bootstrap", short: "b", aliases: ["bootstrap-server"]), valueName: "HOST:PORT",
        help: "Brokers to connect to first, separated by commas; MARTLET_BOOTSTRAP changes the default.")
    var bootstrap = BootstrapServers(endpoints: [BrokerAddress(host: "localhost", port: BrokerAddress.defaultPort)])
    @Option(valueName: "FILE", kind: .file, help: "Kafka's client settings, for TLS and the login.")
    var commandConfig: String?
    @Option(valueName: "NAME", help: "A cluster of 'martlet profile list', in place of the current one.")
    var profile: String?
    @Option(valueName: "SECONDS", help: "How long to wait for a connection and for each response.")
    var timeout = 15

    private(set) var settings = ClientSettings()
    /// The options that chose the cluster, as they are typed.
    private var choice = ""

    mutating func validate() throws {
        guard timeout > 0 else { throw ValidationError("--timeout must be at least 1") }
        try chooseCluster(given: $bootstrap.isGiven ? bootstrap : nil)
    }

    /// Finds the address and reads the settings. Any choice turns the current profile off, so that its password is not
    /// sent to another cluster.
    ///
    /// - Parameter given: the address on the command line.
    mutating func chooseCluster(given: BootstrapServers?) throws {
        let options = [("-b", given?.argumentText), ("--command-config", commandConfig), ("--profile", profile)]
        choice = options.compactMap { name, value in value.map { " \(name) \($0)" } }.joined()
        let variable = getenv("MARTLET_BOOTSTRAP").map { String(cString: $0) }
        let name = try choice.isEmpty && variable == nil ? Profiles().current : profile
        let chosen = try name.map { try Profiles().named($0) }
        if let path = commandConfig ?? chosen?.commandConfig { settings = try ClientSettings(path: path) }
        let addresses = [
            ("--bootstrap", given?.argumentText), ("the profile's bootstrap", chosen?.bootstrap),
            ("bootstrap.servers", settings["bootstrap.servers"]), ("MARTLET_BOOTSTRAP", variable),
        ]
        guard case (let source, let text?)? = addresses.first(where: { $0.1 != nil }) else { return }
        guard let endpoints = BrokerAddress.list(text) else {
            throw ValidationError("\(source) must be HOST:PORT, or several separated by commas")
        }
        bootstrap = BootstrapServers(endpoints: endpoints)
    }

    /// Returns a command line that uses the same cluster, to suggest it to the user.
    func hint(_ command: String) -> String { command + choice }

    /// The client's configuration for these options.
    var clientConfiguration: ClientConfiguration {
        var configuration = ClientConfiguration(
            bootstrapServers: bootstrap.endpoints, clientId: settings["client.id"] ?? "martlet")
        configuration.callTimeout = .seconds(Int64(timeout))
        configuration.connectTimeout = .seconds(Int64(min(timeout, 10)))
        return configuration
    }
}

struct BootstrapServers: ExpressibleByArgument, Equatable {
    let endpoints: [BrokerAddress]

    init(endpoints: [BrokerAddress]) { self.endpoints = endpoints }

    init(argument: String) throws(InvalidArgument) {
        guard let endpoints = BrokerAddress.list(argument) else {
            throw InvalidArgument("must be HOST:PORT, or several separated by commas")
        }
        self.endpoints = endpoints
    }

    var argumentText: String { endpoints.map(\.description).joined(separator: ",") }
}
