import MartletBytes
import MartletKafkaConnections
import Synchronization

/// The id of the cluster. It is set when the metadata has been read, and does not change after that.
package final class ClusterIdentity: Sendable {
    private let known = Mutex<String?>(nil)

    package var id: String {
        get { known.withLock { $0 } ?? "" }
        set {
            known.withLock { known in
                precondition(known == nil || known == newValue, "a broker does not change its cluster")
                known = newValue
            }
        }
    }

    /// What a connection to a broker of this cluster has to reach; nil before the id is set.
    ///
    /// - Parameter incarnation: from that broker's registration.
    package func broker(_ node: NodeID, incarnation: UUID) -> BrokerIdentity? {
        guard let id = known.withLock({ $0 }) else { return nil }
        return BrokerIdentity(clusterID: id, nodeID: node.rawValue, proof: BrokerProof.text(for: incarnation))
    }
}
