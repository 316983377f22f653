import Bytes
import MartletConfiguration
import Metadata
import Partitions

/// The cluster as one shard sees it: the newest metadata that the shard has applied, and this broker's current
/// configuration.
final class ClusterView {
    let context: BrokerContext
    private(set) var image = ClusterImage.empty
    let configuration: LiveConfiguration
    /// Read for the first time by a request, when the id is known.
    private(set) lazy var clusterID = context.identity.id

    init(_ context: BrokerContext) {
        self.context = context
        configuration = LiveConfiguration(context.configuration)
    }

    var nodeID: NodeID { context.nodeID }

    /// The broker's settings from its start, overridden by those that were changed at run time.
    var liveSettings: LiveSettings { image.liveSettings(context.configuration.settings, brokerId: nodeID) }

    /// - Returns: whether this broker's settings have changed.
    func update(_ delta: ClusterDelta) -> Bool {
        image = delta.image
        let changed = delta.changedConfigurations
        guard changed.contains(.allBrokers) || changed.contains(.broker(nodeID)) else { return false }
        configuration.update(image, nodeID: nodeID)
        return true
    }
}
