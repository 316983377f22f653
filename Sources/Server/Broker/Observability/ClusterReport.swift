import Metadata

/// What the control plane contributes to the metrics.
struct ClusterReport: Sendable {
    let image: ClusterImage
    /// Whether the last attempt to store a change of the metadata failed, for another reason than a lack of room.
    let hasStoreFailed: Bool
    /// `min.insync.replicas` for topics without a value of their own.
    let minimumInSyncReplicas: Int
    let events: ReplicaEvents
}
