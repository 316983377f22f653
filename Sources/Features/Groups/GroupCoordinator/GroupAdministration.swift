import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Lists, describes and deletes groups.
struct GroupAdministration {
    let store: GroupStore
    let history: GroupEventRecorder
    let offsets: OffsetManager

    func list(_ request: ListGroupsRequest) -> [ListGroupsResponse.ListedGroup] {
        let states = Set(request.statesFilter.map { $0.lowercased() })
        let types = Set(request.typesFilter.map { $0.lowercased() })
        return store.groups.current.compactMap { name, group in
            guard states.isEmpty || states.contains(group.stateName.lowercased()),
                types.isEmpty || types.contains(group.typeName)
            else { return nil }
            var row = ListGroupsResponse.ListedGroup()
            row.groupId = name.text
            row.protocolType = group.protocolType.text
            row.groupState = group.stateName
            row.groupType = group.typeName
            return row
        }
    }

    /// Deletes a group without members, and its offsets.
    func delete(groupID name: Name, token: ReplyToken, effects: inout Effects<GroupMachine>) {
        guard let group = store.groups[name] else {
            return effects.reply(token, .deleteGroup(.groupIdNotFound))
        }
        let hasLockedKeys = ShareStateManager(store: store, group: name).hasLockedKeys(at: effects.now)
        guard group.isEmpty, !hasLockedKeys else { return effects.reply(token, .deleteGroup(.nonEmptyGroup)) }
        for (topic, partition) in store.offsets.partitions(of: name) {
            offsets.deleteOffset(groupID: name, topic: topic, partition: partition, effects: &effects)
        }
        for key in store.offsets.pending.keys where key.group == name {
            store.write(.offset(key.stored, nil), effects: &effects)
        }
        store.deleteShares(of: name, effects: &effects)
        store.remove(groupID: name, group: group, effects: &effects)
        history.note(
            GroupEvent(
                time: effects.now.wall.timestamp, generation: group.generation, kind: .deleted, reason: "on request"),
            of: name)
        effects.reply(token, .deleteGroup(.none))
    }

    // MARK: Describing

    /// Handles DescribeGroups, for which only classic groups exist.
    func describe(groupID name: Name, client: GroupClient) -> DescribeGroupsResponse.DescribedGroup {
        if case .classic(let group) = store.groups[name] { return group.description(named: name) }
        var row = DescribeGroupsResponse.DescribedGroup()
        row.groupId = name.text
        row.groupState = "Dead"
        if client.version >= 6 {
            row.errorCode = .groupIdNotFound
            row.errorMessage =
                store.groups[name] == nil ? "Group \(name) not found." : "Group \(name) is not a classic group."
        }
        return row
    }

    /// Handles ConsumerGroupDescribe, for which only consumer groups exist.
    func describeConsumer(_ name: Name) -> ConsumerGroupDescribeResponse.DescribedGroup {
        var row = ConsumerGroupDescribeResponse.DescribedGroup()
        row.groupId = name.text
        guard let group = store.modernIfAny(name), group.kind == .consumer else {
            row.errorCode = .groupIdNotFound
            row.errorMessage = store.absence(of: name, as: .consumer).message
            return row
        }
        row.groupState = group.state.name
        row.groupEpoch = group.epoch
        row.assignmentEpoch = group.assignment.targetEpoch
        row.assignorName = group.preferredAssignor(of: store.rules.assignors).text
        row.members = group.orderedMembers.map { describe($0, target: group.assignment.targets[$0.id] ?? [:]) }
        return row
    }

    private func describe(_ member: ModernMember, target: PartitionSet)
        -> ConsumerGroupDescribeResponse.Member
    {
        var row = ConsumerGroupDescribeResponse.Member()
        row.memberId = member.id.text
        row.instanceId = member.metadata.instanceID?.text
        row.rackId = member.metadata.rackID?.text
        row.memberEpoch = member.current.epoch
        row.clientId = member.metadata.clientID.text
        row.clientHost = member.metadata.host
        row.subscribedTopicNames = member.metadata.topics.sorted().map(\.text)
        row.subscribedTopicRegex = member.metadata.pattern?.text ?? ""
        // Partitions that the member has to give up count as assigned until the member says that it has given them up.
        let held = member.current.assigned.merging(member.current.revoking) { $0.merging($1) { held, _ in held } }
        row.assignment = named(held.withoutEpochs)
        row.targetAssignment = named(target)
        row.memberType = member.isClassic ? 0 : 1
        return row
    }

    /// Leaves out deleted topics, whose names are not known any more.
    private func named(_ partitions: PartitionSet) -> ConsumerGroupDescribeResponse.Assignment {
        var assignment = ConsumerGroupDescribeResponse.Assignment()
        let rows = partitions.ordered.compactMap { id, partitions in
            store.image.topics[id].map { topic in
                ConsumerGroupDescribeResponse.TopicPartitions(
                    topicId: id, topicName: topic.name, partitions: partitions)
            }
        }
        assignment.topicPartitions = rows.sorted { $0.topicName < $1.topicName }
        return assignment
    }
}
