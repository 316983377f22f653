import KafkaConnections
import MartletConfiguration
import Metadata
import SASL

/// The listeners that brokers use to reach each other.
package struct InterBrokerListeners {
    /// In the order of preference.
    package let names: [String]

    /// - Parameters:
    ///   - chosen: `inter.broker.listener.name`.
    ///   - own: the names of this broker's listeners. Without a chosen one the first that both brokers have is used.
    init(chosen: String?, own: [String]) { names = chosen.map { [$0] } ?? own }

    /// Leaves out the listeners of other security protocols than that of the links.
    package init(_ configuration: BrokerConfiguration) {
        let preferred = configuration.listeners.first { $0.name == configuration.interBrokerListener }
        let alike = configuration.listeners.filter { $0.securityProtocol == preferred?.securityProtocol }
        self.init(chosen: configuration.replication.listener, own: alike.map(\.name))
    }

    package func address(of broker: BrokerImage) -> BrokerAddress? {
        names.lazy.compactMap(broker.endpoint).first.map { BrokerAddress(host: $0.host, port: $0.port) }
    }
}
