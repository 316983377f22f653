/// The broker that a connection is meant for. Another broker at its address refuses the connection (KIP-1242).
package struct BrokerIdentity: Hashable, Sendable, CustomStringConvertible {
    package let clusterID: String
    package let nodeID: Int32

    package init(clusterID: String, nodeID: Int32) {
        self.clusterID = clusterID
        self.nodeID = nodeID
    }

    package var description: String { "broker \(nodeID) of cluster \(clusterID)" }
}
