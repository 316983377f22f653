import MartletBytes

/// Lets partitions with equal lists of replicas or directories share one array.
///
/// A decoded record has three arrays of its own, which take more memory than the rest of its partition's state.
struct ReplicaLists: Sendable {
    private var brokers: Set<[NodeID]> = []
    private var directories: Set<[UUID]> = []

    /// Returns an equal state, whose lists are those of earlier states where possible.
    mutating func sharing(_ state: PartitionState) -> PartitionState {
        var shared = state
        shared.replicas = brokers.insert(state.replicas).memberAfterInsert
        shared.inSyncReplicas = brokers.insert(state.inSyncReplicas).memberAfterInsert
        shared.directories = directories.insert(state.directories).memberAfterInsert
        return shared
    }
}
