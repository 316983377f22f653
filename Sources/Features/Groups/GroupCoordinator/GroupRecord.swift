public import MartletBytes
public import MartletCoordination
public import MartletKafkaMessages
import MartletKafkaProtocol
public import MartletLagHistory

/// A record of `__consumer_offsets`. A nil value deletes the key.
public enum GroupRecord: CoordinatorRecord {
    case offset(OffsetCommitKey, OffsetCommitValue?)
    case classicGroup(Name, GroupMetadataValue?)
    case consumerGroup(Name, ConsumerGroupMetadataValue?)
    /// Kafka wrote this record up to 4.0. It is read and deleted, but never written.
    case consumerPartitions(Name)
    case consumerMember(Name, member: Name, ConsumerGroupMemberMetadataValue?)
    case consumerTarget(Name, ConsumerGroupTargetAssignmentMetadataValue?)
    case consumerTargetMember(Name, member: Name, ConsumerGroupTargetAssignmentMemberValue?)
    case consumerCurrent(Name, member: Name, ConsumerGroupCurrentMemberAssignmentValue?)
    case consumerPattern(Name, pattern: Name, ConsumerGroupRegularExpressionValue?)
    /// Makes a share group or a streams group of the records of a consumer group.
    case kind(Name, GroupKindValue?)
    case sharePartition(Name, TopicIDPartition, SharePartitionValue?)
    case lagChunk(LagChunkKey, LagChunk?)
    case owner(Name, GroupOwnerValue?)

    // MARK: Writing

    /// - Throws: if a field is too long for its format.
    public func encode() throws(EncodeError) -> (key: [UInt8], value: [UInt8]?) {
        switch self {
        case .offset(let key, let value):
            // Only version 1 has a field for an explicit time of expiry.
            return try pair(key: key, value: value, version: value?.expireTimestamp ?? -1 == -1 ? 4 : 1)
        case .classicGroup(let group, let value):
            var key = GroupMetadataKey()
            key.group = group.text
            return try pair(key: key, value: value, version: 4)
        case .consumerGroup(let group, let value):
            var key = ConsumerGroupMetadataKey()
            key.groupId = group.text
            return try pair(key: key, value: value, version: 0)
        case .consumerPartitions(let group):
            var key = ConsumerGroupPartitionMetadataKey()
            key.groupId = group.text
            return try pair(key: key, value: nil as ConsumerGroupPartitionMetadataValue?, version: 0)
        case .consumerMember(let group, let member, let value):
            let key = ConsumerGroupMemberMetadataKey(groupId: group.text, memberId: member.text)
            return try pair(key: key, value: value, version: 0)
        case .consumerTarget(let group, let value):
            var key = ConsumerGroupTargetAssignmentMetadataKey()
            key.groupId = group.text
            return try pair(key: key, value: value, version: 0)
        case .consumerTargetMember(let group, let member, let value):
            let key = ConsumerGroupTargetAssignmentMemberKey(groupId: group.text, memberId: member.text)
            return try pair(key: key, value: value, version: 0)
        case .consumerCurrent(let group, let member, let value):
            let key = ConsumerGroupCurrentMemberAssignmentKey(groupId: group.text, memberId: member.text)
            return try pair(key: key, value: value, version: 0)
        case .kind(let group, let value):
            var key = GroupKindKey()
            key.groupId = group.text
            return try pair(key: key, value: value, version: 0)
        case .sharePartition(let group, let partition, let value):
            let key = SharePartitionKey(groupId: group.text, topicId: partition.topicID, partition: partition.partition)
            return try pair(key: key, value: value, version: 0)
        case .consumerPattern(let group, let pattern, let value):
            let key = ConsumerGroupRegularExpressionKey(groupId: group.text, regularExpression: pattern.text)
            return try pair(key: key, value: value, version: 0)
        case .lagChunk(let key, let chunk): return (try key.encoded(), try chunk?.encoded())
        case .owner(let group, let value):
            return try pair(key: GroupOwnerKey(groupId: group.text), value: value, version: 0)
        }
    }

    private func pair<Key: GroupKeyMessage, Value: KafkaMessage>(
        key: Key, value: Value?, version: Int16
    ) throws(EncodeError) -> (key: [UInt8], value: [UInt8]?) {
        (try key.stored(behind: Key.recordType, version: 0), try value?.stored(behind: version, version: version))
    }

    // MARK: Reading

    /// - Throws: if the key or the value is malformed.
    public static func decode(key: ByteCursor, value: ByteCursor?) throws(DecodeError) -> GroupRecord? {
        var key = key
        let type = try key.int16()
        switch type {
        // Types 0 and 1 are versions of the same key, and have the same fields.
        case 0, OffsetCommitKey.recordType:
            return .offset(try OffsetCommitKey(from: &key, version: 0), try read(value))
        case GroupMetadataKey.recordType:
            return .classicGroup(Name(try GroupMetadataKey(from: &key, version: 0).group), try read(value))
        case ConsumerGroupMetadataKey.recordType:
            return .consumerGroup(Name(try ConsumerGroupMetadataKey(from: &key, version: 0).groupId), try read(value))
        case ConsumerGroupPartitionMetadataKey.recordType:
            return .consumerPartitions(Name(try ConsumerGroupPartitionMetadataKey(from: &key, version: 0).groupId))
        case ConsumerGroupMemberMetadataKey.recordType:
            let key = try ConsumerGroupMemberMetadataKey(from: &key, version: 0)
            return .consumerMember(Name(key.groupId), member: Name(key.memberId), try read(value))
        case ConsumerGroupTargetAssignmentMetadataKey.recordType:
            return .consumerTarget(
                Name(try ConsumerGroupTargetAssignmentMetadataKey(from: &key, version: 0).groupId), try read(value))
        case ConsumerGroupTargetAssignmentMemberKey.recordType:
            let key = try ConsumerGroupTargetAssignmentMemberKey(from: &key, version: 0)
            return .consumerTargetMember(Name(key.groupId), member: Name(key.memberId), try read(value))
        case ConsumerGroupCurrentMemberAssignmentKey.recordType:
            let key = try ConsumerGroupCurrentMemberAssignmentKey(from: &key, version: 0)
            return .consumerCurrent(Name(key.groupId), member: Name(key.memberId), try read(value))
        case ConsumerGroupRegularExpressionKey.recordType:
            let key = try ConsumerGroupRegularExpressionKey(from: &key, version: 0)
            return .consumerPattern(Name(key.groupId), pattern: Name(key.regularExpression), try read(value))
        case GroupKindKey.recordType:
            return .kind(Name(try GroupKindKey(from: &key, version: 0).groupId), try read(value))
        case SharePartitionKey.recordType:
            let key = try SharePartitionKey(from: &key, version: 0)
            return .sharePartition(
                Name(key.groupId), TopicIDPartition(topicID: key.topicId, partition: key.partition), try read(value))
        case GroupOwnerKey.recordType:
            return .owner(Name(try GroupOwnerKey(from: &key, version: 0).groupId), try read(value))
        case LagChunkKey.recordType:
            let key = try LagChunkKey(from: &key)
            guard var value else { return .lagChunk(key, nil) }
            return .lagChunk(key, try LagChunk(from: &value))
        default: return nil
        }
    }

    private static func read<Value: KafkaMessage>(_ value: ByteCursor?) throws(DecodeError) -> Value? {
        try Value(storedValue: value)
    }
}

private protocol GroupKeyMessage: KafkaMessage {
    static var recordType: Int16 { get }
}

extension OffsetCommitKey: GroupKeyMessage {}
extension GroupMetadataKey: GroupKeyMessage {}
extension ConsumerGroupMetadataKey: GroupKeyMessage {}
extension ConsumerGroupPartitionMetadataKey: GroupKeyMessage {}
extension ConsumerGroupMemberMetadataKey: GroupKeyMessage {}
extension ConsumerGroupTargetAssignmentMetadataKey: GroupKeyMessage {}
extension ConsumerGroupTargetAssignmentMemberKey: GroupKeyMessage {}
extension ConsumerGroupCurrentMemberAssignmentKey: GroupKeyMessage {}
extension ConsumerGroupRegularExpressionKey: GroupKeyMessage {}
extension GroupKindKey: GroupKeyMessage {}
extension GroupOwnerKey: GroupKeyMessage {}
extension SharePartitionKey: GroupKeyMessage {}
