public import MartletBytes

/// The keys by which the brokers of a cluster know who is alive. All of them have leases.
public struct LivenessKeys: Sendable {
    private let prefix: String

    /// - Parameter prefix: the prefix of the cluster. Ends with `/`.
    public init(prefix: String) { self.prefix = prefix }

    /// The keys of all living brokers.
    public var alive: EtcdKeys { .under(prefix + "alive/") }

    /// The key that a broker keeps as long as it is alive.
    public func alive(_ id: NodeID) -> String { "\(prefix)alive/\(id.rawValue)" }

    /// The broker that a key in `alive` belongs to.
    public func broker(_ key: String) -> NodeID? {
        key.split(separator: "/").last.flatMap { Int32($0) }.map { NodeID($0) }
    }

    /// The keys of the brokers that cannot reach another one.
    public func suspicions(of id: NodeID, _ epoch: BrokerEpoch) -> EtcdKeys {
        .under("\(prefix)suspect/\(id.rawValue)/\(epoch.rawValue)/")
    }

    /// The key by which `witness` says that it cannot reach another broker.
    public func suspicion(of id: NodeID, _ epoch: BrokerEpoch, by witness: NodeID) -> String {
        suspicions(of: id, epoch).first + "\(witness.rawValue)"
    }
}
