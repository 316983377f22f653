import Bytes
import MartletConfiguration
import Metadata
import Partitions

/// The cluster as one shard sees it: the newest metadata that the shard has applied, and this broker's current
/// configuration.
package final class ClusterView {
    package let context: BrokerContext
    package private(set) var image = ClusterImage.empty
    let configuration: LiveConfiguration
    /// Read for the first time by a request, when the id is known.
    package private(set) lazy var clusterID = context.identity.id

    init(_ context: BrokerContext) {
        self.context = context
        configuration = LiveConfiguration(context.configuration)
    }

    package var nodeID: NodeID { context.nodeID }

    /// The broker's settings from its start, overridden by those that were changed at run time.
    package var liveSettings: LiveSettings { image.liveSettings(context.configuration.settings, brokerId: nodeID) }

    /// - Returns: whether this broker's settings have changed.
    func update(_ delta: ClusterDelta) -> Bool {
        image = delta.image
        let changed = delta.changedConfigurations
        guard changed.contains(.allBrokers) || changed.contains(.broker(nodeID)) else { return false }
        configuration.update(image, nodeID: nodeID)
        return true
    }
}

extension ClusterView {
    /// The replicas of this broker that are not in sync, without those that have no leader to catch up with or are being moved here.
    package var laggingReplicaCount: Int {
        let id = nodeID
        return image.topics.all.reduce(0) { count, topic in
            count
                + topic.partitions.count {
                    !$0.inSyncReplicas.contains(id) && $0.replicas.contains(id) && $0.leader != .none
                        && !$0.addingReplicas.contains(id)
                }
        }
    }
}
