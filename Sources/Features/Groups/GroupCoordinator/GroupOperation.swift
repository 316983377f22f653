public import MartletBytes
public import MartletCoordination
public import MartletKafkaMessages
public import MartletKafkaProtocol
public import MartletMetadata
public import MartletQuotas

/// The client that sends a request, as groups remember it.
public struct GroupClient: Sendable {
    /// The version of the request.
    public var version: Int16
    /// Empty if the client sends none.
    public var clientID: String
    /// As Kafka shows it: a slash, then the address.
    public var host: String
    /// Whether the client may know of a topic. A pattern that is evaluated for it matches no other one.
    public var seesTopic: @Sendable (String) -> Bool
    /// The user against whose budget new state counts. It is nil for a mirror, whose state is never refused.
    public var owner: StateOwner?

    public init(
        version: Int16, clientID: String, host: String, owner: StateOwner? = nil,
        seesTopic: @escaping @Sendable (String) -> Bool = { _ in true }
    ) {
        self.owner = owner
        self.seesTopic = seesTopic
        self.version = version
        self.clientID = clientID
        self.host = host
    }
}

/// A command to the groups of one partition of `__consumer_offsets`.
public enum GroupOperation: Sendable {
    case joinGroup(JoinGroupRequest, GroupClient)
    case syncGroup(SyncGroupRequest, GroupClient)
    case heartbeat(HeartbeatRequest, GroupClient)
    case leaveGroup(LeaveGroupRequest, GroupClient)
    case consumerGroupHeartbeat(ConsumerGroupHeartbeatRequest, GroupClient)

    case shareGroupHeartbeat(ShareGroupHeartbeatRequest, GroupClient)
    case streamsGroupHeartbeat(StreamsGroupHeartbeatRequest, GroupClient)
    case updateTopologyDescription(StreamsGroupTopologyDescriptionUpdateRequest)
    /// The owner is as in `GroupClient`.
    case shareState(Name, ShareStateCommand, owner: StateOwner? = nil)
    /// The sender has checked that the topics and partitions exist.
    case commitOffsets(OffsetCommitRequest, GroupClient)
    /// The same within a transaction, of which the sender has checked that this partition is a part (TxnOffsetCommit).
    case commitPendingOffsets(OffsetCommitRequest, of: ProducerIDAndEpoch, version: Int16, owner: StateOwner? = nil)
    /// Writes the marker that ends a producer's transaction.
    case endTransaction(TransactionMarker)
    /// With `requiresStable`, a partition for which a transaction has an offset gets UNSTABLE_OFFSET_COMMIT (KIP-447).
    case fetchOffsets(OffsetFetchRequest.OffsetFetchRequestGroup, requiresStable: Bool)
    case deleteOffsets(OffsetDeleteRequest)
    /// Gives a group its positions in a topic that is being restored, even if it has members.
    case restorePositions(RestorePositionsRequest)

    /// One group, as DescribeGroups shows it.
    case describeGroup(String, GroupClient)
    case describeConsumerGroup(String)
    case describeShareGroup(String)
    case describeStreamsGroup(String, withTopologyDescription: Bool)
    case listGroups(ListGroupsRequest)
    case deleteGroup(String)
    /// Requests the recent events of a group, and for the members that it waits for.
    case explainGroup(String)
    /// A request that was refused without reading its group. The group remembers the refusal, and its reply is sent.
    case refused(GroupRefusal)
    /// Stores samples for the lag history.
    case sampleLag(LagSampling)

    /// New metadata, in order. It gets no reply.
    case metadataChanged(ClusterImage, removedTopics: Set<Name>)
    case rulesChanged(GroupRules)
    /// A job has ended. It gets no reply, and a machine that has not made the job ignores it.
    case assigned(AssignmentResult)
}

/// The reply to a command.
public enum GroupReply: Sendable {
    case joinGroup(JoinGroupResponse)
    case syncGroup(SyncGroupResponse)
    case heartbeat(HeartbeatResponse)
    case leaveGroup(LeaveGroupResponse)
    case consumerGroupHeartbeat(ConsumerGroupHeartbeatResponse)
    case shareGroupHeartbeat(ShareGroupHeartbeatResponse)
    case streamsGroupHeartbeat(StreamsHeartbeatReply)
    case updateTopologyDescription(StreamsGroupTopologyDescriptionUpdateResponse)
    case shareState(Result<ShareStates, MemberRefusal>)
    case commitOffsets(OffsetCommitResponse)
    case endTransaction
    case fetchOffsets(OffsetFetchResponse.OffsetFetchResponseGroup)
    case deleteOffsets(OffsetDeleteResponse)
    case restorePositions(ErrorCode)
    case describeGroup(DescribeGroupsResponse.DescribedGroup)
    case describeConsumerGroup(ConsumerGroupDescribeResponse.DescribedGroup)
    case describeShareGroup(ShareGroupDescribeResponse.DescribedGroup)
    case describeStreamsGroup(StreamsGroupDescribeResponse.DescribedGroup)
    case listGroups([ListGroupsResponse.ListedGroup])
    case deleteGroup(ErrorCode)
    case explainGroup(GroupExplanation?)
    case sampleLag
}
