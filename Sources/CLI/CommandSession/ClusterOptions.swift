import Glibc
import MartletArgumentParsing
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRuntime

/// The options for connecting to a cluster.
package struct ClusterOptions: ParsableArguments {
    @Option(
        name: .customLong("bootstrap", short: "b", aliases: ["bootstrap-server"]), valueName: "HOST:PORT",
        help: "Brokers to connect to first, separated by commas; MARTLET_BOOTSTRAP changes the default.")
    package var bootstrap = BootstrapServers(endpoints: [
        BrokerAddress(host: "localhost", port: BrokerAddress.defaultPort)
    ])
    @Option(valueName: "FILE", kind: .file, help: "Kafka's client settings, for TLS and the login.")
    package var commandConfig: String?
    @Option(valueName: "NAME", help: "A cluster of 'martlet profile list', in place of the current one.")
    package var profile: String?
    @Option(unit: .seconds, help: "How long to wait for a connection and for each response.")
    package var timeout = 15

    package private(set) var settings = ClientSettings()
    /// The options that chose the cluster, as they are typed.
    private var choice = ""
    private var defaultClientID = "martlet"

    package init() {}

    /// For a command that has options of its own for these. No profile applies.
    package init(bootstrap: BootstrapServers, settings: ClientSettings, timeoutSeconds: Int) {
        self.bootstrap = bootstrap
        self.settings = settings
        timeout = timeoutSeconds
        choice = " -b \(bootstrap.argumentText)"
    }

    package mutating func validate() throws {
        guard timeout > 0 else { throw ValidationError("--timeout must be at least 1") }
        try chooseCluster(given: $bootstrap.isGiven ? bootstrap : nil)
    }

    /// Finds the address and reads the settings. Any choice turns the current profile off, so that its password is not
    /// sent to another cluster.
    ///
    /// - Parameter given: the address on the command line.
    package mutating func chooseCluster(given: BootstrapServers?) throws {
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
        guard case (let source, let text?)? = addresses.first(where: { $0.1 != nil }) else {
            // The default address may be that of another cluster.
            return try settings.refuseMisspelling(of: "bootstrap.servers")
        }
        bootstrap = try BootstrapServers(text, from: source, settings: settings)
    }

    /// The same options for a command that has to get into a broker at its limit of connections.
    package var withReservedRoom: ClusterOptions {
        var options = self
        options.defaultClientID = InternalClientID.administration
        return options
    }

    /// Returns a command line that uses the same cluster, to suggest it to the user.
    package func hint(_ command: String) -> String { command + choice }

    /// The client's configuration for these options.
    package var clientConfiguration: ClientConfiguration {
        var configuration = ClientConfiguration(
            bootstrapServers: bootstrap.endpoints, clientId: settings["client.id"] ?? defaultClientID)
        configuration.callTimeout = .seconds(Int64(timeout))
        configuration.connectTimeout = .seconds(Int64(min(timeout, 10)))
        return configuration
    }
}

package struct BootstrapServers: ExpressibleByArgument, Equatable {
    private let list: BootstrapList

    package init(endpoints: [BrokerAddress]) { list = BootstrapList(addresses: endpoints) }

    package init(argument: String) throws(InvalidArgument) {
        do { list = try BootstrapList(argument) } catch { throw InvalidArgument(error.description) }
    }

    /// Reads addresses, and checks that the settings have the security that they name.
    ///
    /// - Parameter source: the option or setting that has the text, for the error.
    package init(_ text: String, from source: String, settings: ClientSettings) throws(ValidationError) {
        do { list = try BootstrapList(text, security: settings.security) } catch {
            throw ValidationError("\(source) \(error)")
        }
    }

    package var endpoints: [BrokerAddress] { list.addresses }
    package var argumentText: String { list.description }
}
