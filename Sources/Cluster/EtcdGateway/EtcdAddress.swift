public import MartletRuntime

/// Where a cluster keeps its metadata: `etcd://HOST:PORT,HOST:PORT/NAME`, or `etcds://` for connections with TLS.
public struct EtcdAddress: Sendable, Equatable {
    public static let defaultPort: UInt16 = 2379
    /// The prefix of the keys of all clusters.
    public static let root = "/martlet/"

    /// At least one.
    public var endpoints: [HostPort]
    /// The name of the cluster. Several clusters may use the same etcd.
    public var name: String
    public var usesTLS: Bool

    /// The prefix of all keys of the cluster.
    public var prefix: String { "\(EtcdAddress.root)\(name)/" }

    /// - Throws: if the text is not of the form `etcd://host:port,…/NAME`, or the same with `etcds://`.
    public init(_ text: String) throws(EtcdAddressError) {
        func error(_ reason: String) -> EtcdAddressError { EtcdAddressError(text: text, reason: reason) }
        usesTLS = text.hasPrefix("etcds://")
        guard usesTLS || text.hasPrefix("etcd://") else { throw error("it does not begin with etcd:// or etcds://") }
        let rest = text.dropFirst(usesTLS ? 8 : 7)
        let parts = rest.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[1].isEmpty else { throw error("the name of the cluster is missing at the end") }
        name = String(parts[1])
        guard name.utf8.allSatisfy(EtcdAddress.isAllowed) else {
            throw error("the name of the cluster may have only letters, digits, '.', '_' and '-'")
        }
        endpoints = []
        for part in parts[0].split(separator: ",", omittingEmptySubsequences: false) {
            let endpoint = HostPort(String(part)) ?? HostPort("\(part):\(EtcdAddress.defaultPort)")
            guard let endpoint, !endpoint.host.isEmpty, endpoint.port != 0 else {
                throw error(part.isEmpty ? "a host is missing" : "'\(part)' is not HOST:PORT")
            }
            endpoints.append(endpoint)
        }
    }

    private static func isAllowed(_ character: UInt8) -> Bool {
        switch character {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"):
            true
        default: false
        }
    }
}

public struct EtcdAddressError: Error, Sendable, Equatable, CustomStringConvertible {
    public var text: String
    public var reason: String

    public var description: String {
        "'\(text)' is not the address of a metadata store such as etcd://host1:2379,host2:2379/orders: \(reason)"
    }
}
