import MartletBytes
public import MartletConfiguration
public import MartletMetadata

/// One shard's effective configuration: that of the start, overridden by the dynamic settings.
public final class LiveConfiguration {
    public let atStart: BrokerConfiguration
    public private(set) var current: BrokerConfiguration

    public init(_ configuration: BrokerConfiguration) {
        atStart = configuration
        current = configuration
    }

    /// Applies the settings that the metadata has for this broker.
    public func update(_ image: ClusterImage, nodeID: NodeID) {
        current = atStart.altered(by: image.liveSettings(atStart.settings, brokerId: nodeID))
    }
}

extension BrokerConfiguration {
    /// Whether the log directory of this path takes no new partitions (`cordoned.log.dirs`).
    func isCordoned(_ path: String) -> Bool {
        let cordoned = logs.cordonedDirectories
        return cordoned == ["*"] || cordoned.contains(path)
    }
}
