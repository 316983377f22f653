import MartletRuntime

/// The two listeners of a secured broker.
package struct SecuredListeners {
    let clients: HostPort
    let interBroker: HostPort

    /// - Parameter host: the name or address by which clients and other brokers reach the broker.
    package init(host: String, port: UInt16 = 9092, interBrokerPort: UInt16 = 9093) {
        clients = HostPort(host: host, port: port)
        interBroker = HostPort(host: host, port: interBrokerPort)
    }

    var host: String { clients.host }

    var isLoopback: Bool { host == "localhost" || SocketAddress(host, port: 0)?.isLoopback == true }

    /// The value of `advertised.listeners`.
    var advertised: String { "CLIENTS://\(clients),BROKERS://\(interBroker)" }

    /// The value of `listeners`.
    var bound: String { isLoopback ? advertised : "CLIENTS://:\(clients.port),BROKERS://:\(interBroker.port)" }
}
