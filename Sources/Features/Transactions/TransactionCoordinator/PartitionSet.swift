public import MartletBytes
import MartletCollections

/// The partitions of a transaction, ordered by topic and index.
public struct PartitionSet: Sendable, Equatable, CustomStringConvertible {
    public struct Topic: Sendable, Equatable {
        public let name: Name
        /// Rising, and never empty.
        public fileprivate(set) var partitions: [Int32]
    }

    public private(set) var topics: [Topic] = []

    public init() {}

    /// Takes topics and partitions in any order, also repeated ones.
    public init(_ topics: some Sequence<(String, [Int32])>) {
        for (name, partitions) in topics.map({ (Name($0), $1) }).sorted(by: { $0.0 < $1.0 }) where !partitions.isEmpty {
            if self.topics.last?.name == name {
                self.topics[self.topics.count - 1].partitions += partitions
            } else {
                self.topics.append(Topic(name: name, partitions: partitions))
            }
        }
        for topicIndex in self.topics.indices where self.topics[topicIndex].partitions.count > 1 {
            let sorted = self.topics[topicIndex].partitions.sorted()
            self.topics[topicIndex].partitions = sorted.indices.filter { $0 == 0 || sorted[$0] != sorted[$0 - 1] }.map {
                sorted[$0]
            }
        }
    }

    public init(_ partitions: some Sequence<TopicPartition>) {
        self.init(partitions.map { ($0.topic, [$0.partition]) })
    }

    public var isEmpty: Bool { topics.isEmpty }

    public var all: [TopicPartition] {
        topics.flatMap { topic in topic.partitions.map { TopicPartition(topic: topic.name.text, partition: $0) } }
    }

    /// At least the bytes that the partitions take in a record.
    var byteCount: Int { topics.reduce(0) { $0 + 8 + $1.name.text.utf8.count + 4 * $1.partitions.count } }

    public func contains(_ partition: TopicPartition) -> Bool {
        let name = Name(partition.topic)
        let index = partition.partition
        guard let topic = topics[topics.partitionPoint { $0.name >= name }...].first, topic.name == name else {
            return false
        }
        return topic.partitions[topic.partitions.partitionPoint { $0 >= index }...].first == index
    }

    func union(_ other: PartitionSet) -> PartitionSet {
        isEmpty ? other : PartitionSet((topics + other.topics).map { ($0.name.text, $0.partitions) })
    }

    /// The first twenty partitions, and how many others there are.
    public var description: String {
        let all = all
        return all.prefix(20).map(\.description).joined(separator: ",")
            + (all.count > 20 ? " and \(all.count - 20) more" : "")
    }
}
