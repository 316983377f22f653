import MartletMetadata

/// A change of the metadata, with the image that it leads to.
package struct MetadataUpdate: Sendable {
    let delta: ClusterDelta
    /// The shard sends this number to the control plane once it has applied the update and opened its partitions.
    let number: UInt64

    package init(delta: ClusterDelta, number: UInt64) {
        self.delta = delta
        self.number = number
    }
}

/// Receives every update, in order: the mailbox of a shard.
package typealias MetadataSubscriber = @Sendable (MetadataUpdate) -> Void
