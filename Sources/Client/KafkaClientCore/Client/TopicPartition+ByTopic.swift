import MartletBytes

extension Sequence<TopicPartition> {
    /// Grouped as in requests: the topics sorted, each with its partitions in their order here.
    package var byTopic: [(topic: String, partitions: [Int32])] {
        Dictionary(grouping: self, by: \.topic).sorted { $0.key < $1.key }.map { ($0.key, $0.value.map(\.partition)) }
    }
}
