import MartletBytes
import MartletKafkaProtocol
import MartletMetadata

/// The in-sync replicas that the leader of a partition wants.
public struct InSyncChange: Sendable {
    public var topicID: UUID
    public var partition: Int32
    public var leader: NodeID
    /// The epoch of the leader's registration.
    public var brokerEpoch: BrokerEpoch
    public var leaderEpoch: LeaderEpoch
    /// The epoch of the state to which the change applies.
    public var partitionEpoch: Int32
    /// The replicas with the broker epochs of their fetches; `unknown` for those that are in sync already.
    public var inSyncReplicas: [(id: NodeID, epoch: BrokerEpoch)]

    public init(
        topicID: UUID, partition: Int32, leader: NodeID, brokerEpoch: BrokerEpoch, leaderEpoch: LeaderEpoch,
        partitionEpoch: Int32, inSyncReplicas: [(id: NodeID, epoch: BrokerEpoch)]
    ) {
        self.topicID = topicID
        self.partition = partition
        self.leader = leader
        self.brokerEpoch = brokerEpoch
        self.leaderEpoch = leaderEpoch
        self.partitionEpoch = partitionEpoch
        self.inSyncReplicas = inSyncReplicas
    }
}

public enum InSyncOutcome: Sendable, Equatable {
    /// The partition's new state. Its leader may be another broker, if the change has completed a reassignment.
    case accepted(PartitionState)
    /// The error codes are those of Kafka's AlterPartition.
    case refused(ErrorCode)
}

extension Controller {
    /// Removes a broker from the in-sync replicas of partitions whose disk it cannot use, and elects other leaders.
    /// Nothing changes where no other active broker is in sync.
    ///
    /// The leader epoch rises even if the leader stays, so that the broker has to fetch before it rejoins. Otherwise:
    ///
    /// 1. The broker leaves. The high watermark stands still, because the partition is idle or below its minimum.
    /// 2. The broker's last fetch has reached it, so the leader adds the broker again.
    /// 3. The disk is still unusable, and the broker leaves again. This repeats every second.
    public func leaveInSyncReplicas(
        _ id: NodeID, of partitions: [(topicID: UUID, partition: Int32)]
    ) -> ControllerResult<Void> {
        var records: [MetadataRecord] = []
        for (topicID, rows) in Dictionary(grouping: partitions, by: \.topicID).sorted(by: { $0.key < $1.key }) {
            guard let topic = image.topics[topicID] else { continue }
            let rules = electionRules(of: topic.name)
            let mayLack = !syncsBeforeAcknowledging(topic.name, broker: id)
            for row in rows where topic.partitions.indices.contains(Int(row.partition)) {
                let state = topic.partitions[Int(row.partition)]
                guard state.inSyncReplicas.contains(id),
                    state.inSyncReplicas.contains(where: { $0 != id && image.isActive($0) })
                else { continue }
                var change = PartitionChange(state)
                change.removeInSync(id)
                if mayLack { change.unreliable = id }
                guard var next = change.conclude(rules) else { continue }
                next.leaderEpoch = state.leaderEpoch.next
                records.append(.partition(PartitionRecord(topicId: topicID, partition: row.partition, state: next)))
            }
        }
        return ControllerResult(records: records, reply: ())
    }

    /// Removes a follower from the in-sync and the eligible replicas, before it truncates committed records. The leader epoch rises,
    /// as in `leaveInSyncReplicas`.
    ///
    /// - Parameter leaderEpoch: the one in which the follower has compared its log. In any other, nothing changes.
    public func giveUpEligibility(
        of id: NodeID, for key: TopicIDPartition, in leaderEpoch: LeaderEpoch
    ) -> ControllerResult<Void> {
        guard let topic = image.topics[key.topicID], let state = image.topics[key], state.leaderEpoch == leaderEpoch,
            state.leader != .none, state.leader != id
        else { return ControllerResult(reply: ()) }
        var change = PartitionChange(state)
        change.removeInSync(id)
        change.unreliable = id
        guard var next = change.conclude(electionRules(of: topic.name)) else { return ControllerResult(reply: ()) }
        next.leaderEpoch = state.leaderEpoch.next
        return ControllerResult(records: records(changing: key, from: state, to: next), reply: ())
    }

    /// Changes in-sync replicas as the leaders of partitions ask for, and completes reassignments whose new replicas are all
    /// in sync. There is an outcome for each change, in the same order.
    public func alterPartitions(_ changes: [InSyncChange]) -> ControllerResult<[InSyncOutcome]> {
        var result = ControllerResult(reply: [InSyncOutcome]())
        var changed: [TopicIDPartition: PartitionState] = [:]
        var rulesByTopic: [UUID: ElectionRules] = [:]
        for change in changes {
            let id = TopicIDPartition(topicID: change.topicID, partition: change.partition)
            guard let topic = image.topics[change.topicID] else {
                result.reply.append(.refused(.unknownTopicId))
                continue
            }
            guard let index = Int(exactly: change.partition), topic.partitions.indices.contains(index) else {
                result.reply.append(.refused(.unknownTopicOrPartition))
                continue
            }
            let state = changed[id] ?? topic.partitions[index]
            if let error = problem(with: change, of: state) {
                result.reply.append(.refused(error))
                continue
            }
            let rules = rulesByTopic[topic.id] ?? electionRules(of: topic.name)
            rulesByTopic[topic.id] = rules
            var partition = PartitionChange(state)
            partition.state.inSyncReplicas = change.inSyncReplicas.map(\.id)
            // The epoch rises even if nothing else changes: so the leader knows that no earlier proposal can be stored any more.
            var next = partition.conclude(rules) ?? state
            next.partitionEpoch = state.partitionEpoch &+ 1
            result.reply.append(.accepted(next))
            changed[id] = next
            result.records.append(
                .partition(PartitionRecord(topicId: topic.id, partition: change.partition, state: next)))
        }
        return result
    }

    private func problem(with change: InSyncChange, of state: PartitionState) -> ErrorCode? {
        guard let leader = image.brokers[change.leader] else { return .brokerIdNotRegistered }
        guard leader.epoch == change.brokerEpoch else { return .staleBrokerEpoch }
        // The leader has read more of the metadata than this broker.
        if change.leaderEpoch > state.leaderEpoch || change.partitionEpoch > state.partitionEpoch {
            return .notController
        }
        if change.leaderEpoch < state.leaderEpoch { return .fencedLeaderEpoch }
        guard change.leader == state.leader else { return .invalidRequest }
        if change.partitionEpoch < state.partitionEpoch { return .invalidUpdateVersion }
        let ids = Set(change.inSyncReplicas.map(\.id))
        guard ids.count == change.inSyncReplicas.count, ids.isSubset(of: state.replicas), ids.contains(state.leader)
        else { return .invalidRequest }
        return change.inSyncReplicas.allSatisfy { isEligible($0, leader: state.leader) } ? nil : .ineligibleReplica
    }

    private func isEligible(_ replica: (id: NodeID, epoch: BrokerEpoch), leader: NodeID) -> Bool {
        guard let broker = image.brokers[replica.id] else { return false }
        // A leader that is stopping stays in sync until another replica can lead.
        guard broker.isActive || (replica.id == leader && !broker.isFenced) else { return false }
        return replica.epoch == .unknown || replica.epoch == broker.epoch
    }
}
