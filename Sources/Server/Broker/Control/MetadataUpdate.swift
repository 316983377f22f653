import Metadata

/// A change of the metadata, with the image that it leads to.
struct MetadataUpdate: Sendable {
    let delta: ClusterDelta
    /// The shard sends this number to the control plane once it has applied the update and opened its partitions.
    let number: UInt64
}

/// Receives every update, in order: the mailbox of a shard.
typealias MetadataSubscriber = @Sendable (MetadataUpdate) -> Void
