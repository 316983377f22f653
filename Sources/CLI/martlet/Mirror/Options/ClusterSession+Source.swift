import KafkaClientCore
import KafkaConnections
import KafkaProtocol

/// For the commands that read a mirror's source themselves.
extension ClusterSession {
    /// A client of the source. The command ends if the source refuses its certificate or its login.
    func connect(to addresses: [BrokerAddress], _ options: SourceOptions, of mirror: String) -> Client {
        var configuration = client.configuration
        (configuration.bootstrapServers, configuration.clientId) = (addresses, "martlet-mirror-\(mirror)")
        let source = Client(
            loop: loop.secured(by: options.settings.security), configuration: configuration,
            seed: .random(in: 0 ... .max))
        source.onRefusal = { [weak self, weak source] error in
            self?.fail(atSource: error)
            source?.close()
        }
        return source
    }

    /// Prints an error of the source with advice, and ends the command.
    func fail(atSource error: ClientError) {
        let isOfAccess = error.isOfConnection || error.code == .refused
        refuse(
            "the source: \(error)",
            advice: isOfAccess
                ? "This machine must reach the source's brokers (--from); --from-config FILE has TLS and the login."
                : "The user of --from-config must be allowed to read the topics, and to describe their settings.")
    }
}
