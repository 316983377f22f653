import MartletPartitions

/// A topic in whose partitions coordinators store their state.
package enum CoordinatorTopic: String, Sendable {
    case groups = "__consumer_offsets"
    case transactions = "__transaction_state"

    package var name: String { rawValue }

    /// The partition of a group or a transactional id, by the hash of Java's strings.
    ///
    /// Kafka takes the magnitude of a negative hash. For groups the sign bit is dropped instead: stored offsets would
    /// not be found if that changed.
    func partition(of key: String, count: Int) -> Int32 {
        var hash: Int32 = 0
        for unit in key.utf16 { hash = hash &* 31 &+ Int32(unit) }
        if self == .transactions, hash < 0 { hash = 0 &- hash }
        return (hash & .max) % Int32(clamping: max(count, 1))
    }

    /// Where the coordinator of a key is; nil while the topic does not exist.
    package func locate(_ key: String, in topics: TopicTable) -> (partition: Int32, route: PartitionRoute)? {
        guard let entry = topics[name] else { return nil }
        let partition = partition(of: key, count: entry.partitions.count)
        guard let route = entry.route(partition) else { return nil }
        return (partition, route)
    }
}
