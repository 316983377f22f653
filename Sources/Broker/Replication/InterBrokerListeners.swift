import BrokerLinks
import Metadata

/// By which listeners brokers reach each other.
struct InterBrokerListeners {
    /// In the order of preference.
    let names: [String]

    /// - Parameters:
    ///   - chosen: `inter.broker.listener.name`.
    ///   - own: the names of this broker's listeners. Without a chosen one the first that both brokers have is used.
    init(chosen: String?, own: [String]) { names = chosen.map { [$0] } ?? own }

    func address(of broker: BrokerImage) -> BrokerAddress? {
        names.lazy.compactMap(broker.endpoint).first.map { BrokerAddress(host: $0.host, port: $0.port) }
    }
}
