import MartletConfiguration
import MartletKafkaConnections
import MartletMetadata
import MartletSASL

/// The listeners that brokers use to reach each other.
package struct InterBrokerListeners {
    /// In the order of preference.
    package let names: [String]

    /// Uses the chosen listener, or else any of this broker's.
    ///
    /// - Parameters:
    ///   - chosen: `inter.broker.listener.name`.
    ///   - own: the names of this broker's listeners. Without a chosen one the first that both brokers have is used.
    init(chosen: String?, own: [String]) {
        if let chosen { names = [chosen] } else { names = own }
    }

    /// Leaves out the listeners of other security protocols than that of the links.
    package init(_ configuration: BrokerConfiguration) {
        let preferred = configuration.listeners.first { $0.name == configuration.interBrokerListener }
        let alike = configuration.listeners.filter { $0.securityProtocol == preferred?.securityProtocol }
        self.init(chosen: configuration.replication.listener, own: alike.map(\.name))
    }

    /// The address of the first of these listeners that a broker has; nil if it has none of them.
    package func address(of broker: BrokerImage) -> BrokerAddress? {
        for name in names {
            if let endpoint = broker.endpoint(name) { return BrokerAddress(host: endpoint.host, port: endpoint.port) }
        }
        return nil
    }
}
