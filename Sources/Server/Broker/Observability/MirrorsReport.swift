import Mirroring

/// What one shard knows of mirrors.
struct MirrorsReport: Sendable {
    /// The partitions that the shard leads and that are not promoted, by mirror.
    var partitions: [String: [MirroredPartitionStatus]] = [:]
    /// Whether the last round of each mirror has failed. Only shard 0 of the controller tells.
    var isFailing: [String: Bool] = [:]
}
