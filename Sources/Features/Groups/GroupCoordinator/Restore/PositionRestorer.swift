import MartletBytes
import MartletClocks
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Stores a group's positions in a topic that is being restored. The group may have members that read other topics.
///
/// It never replaces a position in that topic. So a request may be repeated, or arrive after the topic has begun to serve.
struct PositionRestorer {
    let store: GroupStore
    let request: RestorePositionsRequest

    private var group: Name { Name(request.groupId) }

    private var hasOtherType: Bool {
        if store.isShareGroup(group) { return !request.isShareGroup }
        return request.isShareGroup && store.groups[group] != nil
    }

    /// If another topic has had the name since the point, a restore does not begin while consumers are subscribed to it. Otherwise:
    ///
    /// 1. A group is at offset 10 of 100 when its topic is deleted. A producer creates the topic again.
    /// 2. The consumer reads 50 records of the new topic, which is then deleted too.
    /// 3. The first topic comes back. The consumer goes on at 50, and skips 40 restored records.
    ///
    /// The members of a share group keep no position.
    private var hasSubscribedConsumers: Bool {
        guard !request.isShareGroup, let existing = store.groups[group], !existing.isEmpty else { return false }
        return existing.isSubscribed(to: Name(request.topicName))
    }

    func restore(effects: inout Effects<GroupMachine>) -> ErrorCode {
        guard !hasOtherType else { return .groupIdNotFound }
        guard !request.positions.isEmpty else { return hasSubscribedConsumers ? .groupSubscribedToTopic : .none }
        guard let topic = store.image.topics[request.topicId] else { return .unknownTopicId }
        guard store.image.remote.awaitsPositions(topic.id) else { return .none }
        for position in request.positions {
            // All positions together may be too large for one batch.
            effects.separate()
            if request.isShareGroup {
                guard let state = SharePartitionValue(stored: position.value) else { return .invalidRequest }
                let partition = TopicIDPartition(topicID: topic.id, partition: position.partition)
                ShareStateManager(store: store, group: group).restore(state, of: partition, effects: &effects)
            } else {
                guard let offset = OffsetCommitValue(stored: position.value) else { return .invalidRequest }
                restore(offset, of: position.partition, in: topic, effects: &effects)
            }
        }
        return .none
    }

    private func restore(
        _ offset: OffsetCommitValue, of partition: Int32, in topic: TopicImage, effects: inout Effects<GroupMachine>
    ) {
        guard store.offsets[group, Name(topic.name), partition]?.topicID != topic.id else { return }
        var value = offset
        value.topicId = topic.id
        value.commitTimestamp = effects.now.wall.timestamp
        let key = OffsetCommitKey(group: request.groupId, topic: topic.name, partition: partition)
        store.write(.offset(key, value), effects: &effects)
    }
}
