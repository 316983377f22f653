/// An address to serve HTTP on.
public struct HTTPListener: Sendable, Equatable {
    /// The host without brackets; empty for all addresses of this machine.
    public let host: String
    /// 0 for any free port.
    public let port: UInt16
    /// Whether it is written with `https://`.
    public let usesTLS: Bool
}

extension BrokerSettings {
    func httpListeners(_ setting: BrokerSetting<[String]>, _ problems: inout [ConfigurationProblem]) -> [HTTPListener] {
        self[setting].filter { !$0.isEmpty }.compactMap { element in
            // The address has the same form as that of a Kafka listener, whose name may be left out.
            if let address = ListenerAddress(element) ?? ListenerAddress("HTTP://\(element)"),
                ["HTTP", "HTTPS"].contains(address.name)
            {
                return HTTPListener(host: address.host, port: address.port, usesTLS: address.name == "HTTPS")
            }
            problems.append(
                problem(
                    with: setting,
                    message:
                        "\(element) is not host:port or https://host:port (an IPv6 host in brackets, ports to 65535)"))
            return nil
        }
    }
}
