import MartletBytes
import MartletKafkaProtocol
import MartletMetadata

/// The brokers and leaders as advertised on one listener.
package struct ClientsView {
    let brokers: [AdvertisedBroker]
    private let reachable: Set<NodeID>
    private let image: ClusterImage
    private let nodeID: NodeID

    package init(_ context: RequestContext) {
        self.init(context.image, listener: context.listener.name, nodeID: context.view.nodeID)
    }

    /// Creates the view that broker `nodeID` gives to the clients of a listener.
    init(_ image: ClusterImage, listener: String, nodeID: NodeID) {
        self.image = image
        self.nodeID = nodeID
        brokers = image.brokers(on: listener)
        reachable = Set(brokers.map(\.id))
    }

    /// The broker that clients are told is the controller. Any broker could serve as one; in a cluster all name the
    /// same.
    package var controller: NodeID { image.isShared ? image.controllerID : nodeID }

    /// The partition's leader; `none` if it has none, or the clients cannot reach it.
    func leader(of state: PartitionState) -> NodeID { reachable.contains(state.leader) ? state.leader : .none }

    /// The error for a partition whose leader the clients do not see.
    func error(of state: PartitionState, knowsListeners: Bool) -> ErrorCode {
        if leader(of: state) != .none { return .none }
        return knowsListeners && image.brokers[state.leader] != nil ? .listenerNotFound : .leaderNotAvailable
    }

    func offlineReplicas(of state: PartitionState) -> [Int32] {
        state.replicas.filter { !reachable.contains($0) }.map(\.rawValue)
    }
}
