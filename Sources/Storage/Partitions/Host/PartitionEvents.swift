public import MartletBytes
public import MartletReplication

/// The events that the partitions of a shard report to the broker. All calls are made on the shard.
public protocol PartitionEvents: AnyObject {
    /// This broker leads the partition. Ends an earlier role.
    func becameLeader(_ partition: HostedPartition)
    /// Another broker leads the partition, or none (`NodeID.none`). Ends an earlier role. Called again when the leader
    /// epoch rises.
    func becameFollower(_ partition: HostedPartition, of leader: NodeID)
    /// This broker is elected, but leads only after a recovery from the bucket. It may be called repeatedly.
    func mustRecover(_ partition: HostedPartition)
    /// Records at the beginning of the log were deleted.
    func logStartMoved(_ partition: HostedPartition)
    /// The log has records that cannot be read. Called each time that a read meets them.
    func foundDamage(in partition: HostedPartition)
    /// The partition is not here any more.
    func closed(_ partition: HostedPartition)
    /// A batch of this shard's connection was staged or refused later, or by another shard. Where it was staged,
    /// `acknowledged` follows.
    ///
    /// - Parameter expectsResponse: whether the request has a response that can carry the outcome.
    func appended(_ token: AcknowledgementToken, outcome: ProducedPartition, topicID: UUID, expectsResponse: Bool)
    /// Partitions that this broker leads are to have other in-sync replicas. `ReplicaRoles.proposalsEnded` must follow.
    func propose(_ changes: [InSyncProposal])
    /// The disk of these partitions cannot be used: other brokers are to take over. Called repeatedly until they have.
    func leave(_ partitions: [TopicIDPartition])
    /// A follower is about to remove committed records, and must not be elected then. Called repeatedly until the metadata says so.
    func giveUpEligibility(for partition: TopicIDPartition, in leaderEpoch: LeaderEpoch)
    /// A connection of this shard has to wait for a disk or for followers, or may go on. Each wait has its own end, and they may
    /// overlap.
    func setWaiting(_ isWaiting: Bool, session: UInt64)
    /// A batch was committed, or failed.
    func acknowledged(_ acknowledgement: Acknowledgement)
}
