import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPartitions

/// A topic with some of its partitions, in a request or in a response.
package protocol PartitionRows {
    associatedtype Partition
    var name: String { get }
    var topicId: UUID { get }
    var partitions: [Partition] { get set }
}

extension PartitionRows {
    /// For messages that name topics only by their names.
    package var topicId: UUID { .zero }

    fileprivate var key: TopicReference { TopicReference(id: topicId, name: Name(name)) }
}

private struct TopicReference: Hashable {
    let id: UUID
    let name: Name
}

package protocol PartitionIndexed {
    var partitionIndex: Int32 { get }
}

extension Array {
    /// Returns only the last of the elements that have the same key, as when Kafka reads a request into a map.
    package func lastOfEach<Key: Hashable>(_ key: (Element) -> Key) -> [Element] {
        var seen: Set<Key> = []
        var kept: [Element] = []
        for element in reversed() {
            let isLast = seen.insert(key(element)).inserted
            if isLast { kept.append(element) }
        }
        return kept.reversed()
    }
}

extension Array where Element: PartitionRows {
    /// Each topic once, with the partitions of all its elements.
    var merged: [Element] {
        var topics: [Element] = []
        topics.merge(self)
        return topics
    }

    /// Appends the topics of `others`. Partitions of a topic that is already here are added to that topic.
    package mutating func merge(_ others: [Element]) {
        var indexOfTopic: [TopicReference: Int] = [:]
        for (index, topic) in enumerated() where indexOfTopic[topic.key] == nil { indexOfTopic[topic.key] = index }
        for topic in others {
            if let index = indexOfTopic[topic.key] {
                self[index].partitions += topic.partitions
            } else {
                indexOfTopic[topic.key] = count
                append(topic)
            }
        }
    }
}

extension Array where Element: PartitionRows, Element.Partition: PartitionIndexed {
    /// Splits the partitions that a request names into those that exist and those that do not. A topic without
    /// partitions is in neither result.
    package func split(by topics: TopicTable) -> (known: [Element], missing: [Element]) {
        var known: [Element] = []
        var missing: [Element] = []
        for topic in self {
            let entry = topics[topic.name]
            var present = topic
            var absent = topic
            present.partitions.removeAll { entry?.route($0.partitionIndex) == nil }
            absent.partitions.removeAll { entry?.route($0.partitionIndex) != nil }
            if !present.partitions.isEmpty { known.append(present) }
            if !absent.partitions.isEmpty { missing.append(absent) }
        }
        return (known, missing)
    }
}

extension DeleteRecordsRequest.DeleteRecordsTopic: PartitionRows {}
extension ListOffsetsRequest.ListOffsetsTopic: PartitionRows {}
extension OffsetCommitRequest.OffsetCommitRequestTopic: PartitionRows {}
extension OffsetCommitRequest.OffsetCommitRequestPartition: PartitionIndexed {}
extension OffsetCommitResponse.OffsetCommitResponseTopic: PartitionRows {}
extension OffsetDeleteRequest.OffsetDeleteRequestTopic: PartitionRows {}
extension OffsetDeleteRequest.OffsetDeleteRequestPartition: PartitionIndexed {}
extension OffsetDeleteResponse.OffsetDeleteResponseTopic: PartitionRows {}
