import MartletBytes
import MartletCollections
import MartletMetadata

/// Detects changes of the topics that groups subscribe to, by their hashes (KIP-1101).
struct TopicMetadataCache {
    /// The last comparison of a group's topics with the metadata.
    struct Refresh {
        /// The offset of the metadata.
        var version: Int64
        var hash: Int64
    }

    /// The offset of the metadata at which a topic was last created or deleted.
    private(set) var topicsVersion: Int64
    /// By group.
    private(set) var refreshes: [Name: Refresh] = [:]
    /// The hashes of topics, kept until the metadata changes.
    private var topicHashes: [Name: Int64] = [:]

    init(_ image: ClusterImage) { topicsVersion = image.position.offset }

    mutating func metadataChanged(to image: ClusterImage, createsOrDeletesTopics: Bool) {
        if createsOrDeletesTopics { topicsVersion = image.position.offset }
        topicHashes.removeAll(keepingCapacity: true)
    }

    /// Whether the last refresh of the group was with this metadata, and had this result.
    func isCurrent(_ hash: Int64, of group: Name, image: ClusterImage) -> Bool {
        guard let last = refreshes[group] else { return false }
        return last.version == image.position.offset && last.hash == hash
    }

    /// Returns the hash of a group's topics, and remembers it for `isCurrent`.
    mutating func refresh(groupID group: Name, topics: Set<Name>, image: ClusterImage) -> Int64 {
        let hash = hash(of: topics, image: image)
        refreshes[group] = Refresh(version: image.position.offset, hash: hash)
        return hash
    }

    mutating func invalidate(_ group: Name) { refreshes[group] = nil }

    /// The hash of those topics that exist; 0 if none does.
    private mutating func hash(of topics: Set<Name>, image: ClusterImage) -> Int64 {
        var hash = StableHash()
        var isEmpty = true
        for topic in topics.sorted() {
            guard let part = topicHashes[topic] ?? topicHash(of: topic, image: image) else { continue }
            topicHashes[topic] = part
            hash.combine(UInt64(bitPattern: part))
            isEmpty = false
        }
        return isEmpty ? 0 : hash.value
    }

    /// The hash of everything about a topic that matters to an assignment; nil if the topic does not exist.
    private func topicHash(of name: Name, image: ClusterImage) -> Int64? {
        guard let topic = image.topics[name.text] else { return nil }
        var hash = StableHash()
        hash.combine(topic.id.high)
        hash.combine(topic.id.low)
        hash.combine(UInt64(topic.partitions.count))
        for (index, partition) in topic.partitions.enumerated() {
            hash.combine(UInt64(index))
            for rack in partition.replicas.compactMap({ image.brokers[$0]?.registration.rack }).sorted() {
                hash.combine(rack)
            }
        }
        return hash.value
    }
}
