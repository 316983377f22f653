/// The broker that a connection is meant for. Another broker at its address refuses the connection (KIP-1242).
package struct BrokerIdentity: Hashable, Sendable, CustomStringConvertible {
    package let clusterID: String
    package let nodeID: Int32
    /// What only the brokers of the cluster know about this broker. With it, one of them shows that it is no client.
    package let proof: String?

    package init(clusterID: String, nodeID: Int32, proof: String? = nil) {
        self.clusterID = clusterID
        self.nodeID = nodeID
        self.proof = proof
    }

    package var description: String { "broker \(nodeID) of cluster \(clusterID)" }
}
