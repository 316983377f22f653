import BrokerLinks
import CommandLine
import Glibc
import KafkaClientCore
import Runtime

/// The options for connecting to a cluster.
struct ConnectionOptions: ParsableArguments {
    @Option(
        name: .customLong("bootstrap", short: "b", aliases: ["bootstrap-server"]), valueName: "HOST:PORT",
        help: "Brokers to connect to first, separated by commas; MARTLET_BOOTSTRAP changes the default.")
    var bootstrap = BootstrapServers(
        endpoints: BrokerAddress.list(getenv("MARTLET_BOOTSTRAP").map { String(cString: $0) } ?? "localhost:9092") ?? []
    )

    @Option(valueName: "SECONDS", help: "How long to wait for a connection and for each answer.")
    var timeout = 15

    func validate() throws {
        guard !bootstrap.endpoints.isEmpty else {
            throw ValidationError("MARTLET_BOOTSTRAP must be HOST:PORT, or several separated by commas")
        }
        guard timeout > 0 else { throw ValidationError("--timeout must be at least 1") }
    }

    /// Returns a command line that uses the same cluster, to suggest it to the user.
    func hint(_ command: String) -> String {
        bootstrap == ConnectionOptions().bootstrap ? command : "\(command) -b \(bootstrap.argumentText)"
    }

    /// The client's configuration for these options.
    var clientConfiguration: ClientConfiguration {
        var configuration = ClientConfiguration(bootstrapServers: bootstrap.endpoints, clientId: "martlet")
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
