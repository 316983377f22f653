import MartletBytes
import MartletKafkaProtocol
import MartletMetadata

/// The replicas that a request names for one partition. All of them are registered brokers.
struct RequestedAssignment {
    let brokerIds: [NodeID]
    private let image: ClusterImage

    /// - Parameters:
    ///   - width: how many replicas the topic's other partitions have; nil if there are none.
    init(_ brokerIds: [NodeID], width: Int?, _ image: ClusterImage) throws(ControllerError) {
        func refuse(_ reason: String) -> ControllerError {
            ControllerError(.invalidReplicaAssignment, "The manual partition assignment includes \(reason)")
        }
        if brokerIds.isEmpty { throw refuse("an empty replica list.") }
        var seen: Set<NodeID> = []
        for id in brokerIds.sorted() {
            if image.brokers[id] == nil { throw refuse("broker \(id), but no such broker is registered.") }
            if !seen.insert(id).inserted { throw refuse("the broker \(id) more than once.") }
        }
        if let width, width != brokerIds.count {
            throw refuse(
                "a partition with \(brokerIds.count) replica(s), but this is not consistent with previous "
                    + "partitions, which have \(width) replica(s).")
        }
        self.brokerIds = brokerIds
        self.image = image
    }

    /// - Throws: if none of the brokers can lead the partition.
    func checkLeader(of partition: Int32) throws(ControllerError) {
        guard !brokerIds.contains(where: image.isActive) else { return }
        throw ControllerError(
            .invalidReplicaAssignment,
            "All brokers specified in the manual partition assignment for partition \(partition) are fenced or in "
                + "controlled shutdown.")
    }
}

extension ClusterImage {
    /// The first state of a new partition.
    func newPartition(_ replicas: [NodeID]) -> PartitionState {
        let inSync = replicas.filter(isActive)
        return PartitionState(
            replicas: replicas, directories: replicas.map(directory), inSyncReplicas: inSync,
            leader: brokers.avoidingDemoted(inSync).first ?? .none)
    }

    /// The log directory of a broker that has only one. With several directories the broker chooses one itself.
    func directory(of brokerId: NodeID) -> UUID {
        guard let directories = brokers[brokerId]?.registration.logDirectories, directories.count == 1 else {
            return .zero
        }
        return directories[0]
    }
}
