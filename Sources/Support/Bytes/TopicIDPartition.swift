/// A partition by the id of its topic; another topic of the same name has others.
public struct TopicIDPartition: Hashable, Sendable {
    public let topicID: UUID
    public let partition: Int32

    @inlinable
    public init(topicID: UUID, partition: Int32) {
        self.topicID = topicID
        self.partition = partition
    }

    /// Random for each process, so that a client cannot choose keys that collide.
    private static let secrets = (UInt64(truncatingIfNeeded: 1.hashValue), UInt64(truncatingIfNeeded: 2.hashValue))

    /// What sets and dictionaries call. Replication looks a partition up several times for each batch, and these three
    /// multiplications (as in wyhash) take a tenth of the instructions of `Hasher`.
    public func _rawHashValue(seed: Int) -> Int {
        func mix(_ left: UInt64, _ right: UInt64) -> UInt64 {
            let product = (left ^ TopicIDPartition.secrets.0).multipliedFullWidth(
                by: right ^ TopicIDPartition.secrets.1)
            return product.high ^ product.low
        }
        let key = mix(mix(topicID.high, topicID.low), UInt64(truncatingIfNeeded: partition))
        return Int(truncatingIfNeeded: mix(key, UInt64(truncatingIfNeeded: seed)))
    }
}
