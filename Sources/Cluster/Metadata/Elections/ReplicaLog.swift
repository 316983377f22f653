import MartletBytes

/// Where the log of a replica starts and ends.
public struct ReplicaLog: Sendable, Equatable {
    /// The offset of the first record of a leader epoch.
    public struct EpochStart: Sendable, Equatable {
        public let epoch: LeaderEpoch
        public let offset: Int64

        public init(epoch: LeaderEpoch, offset: Int64) {
            self.epoch = epoch
            self.offset = offset
        }
    }

    public let partition: TopicPartition
    /// Zero if the directory does not say. A broker takes it for the present topic of that name then.
    public let topicID: UUID
    /// The records before this offset are deleted.
    public let startOffset: Int64
    /// The offset after the last record.
    public let endOffset: Int64
    /// The leader epochs that have records in the log, the oldest first. Empty if the log has no records.
    /// Old ones may be left out.
    public let epochs: [EpochStart]

    public init(partition: TopicPartition, topicID: UUID, startOffset: Int64, endOffset: Int64, epochs: [EpochStart]) {
        self.partition = partition
        self.topicID = topicID
        self.epochs = epochs
        self.startOffset = startOffset
        self.endOffset = endOffset
    }

    /// The leader epoch of the last record; `unknown` if there is none.
    public var lastEpoch: LeaderEpoch { epochs.last?.epoch ?? .unknown }

    /// Whether this log has, or has deleted, the records that another one has before `end`.
    ///
    /// The records of one epoch come from one leader, so two logs are equal as far as both have that epoch (KIP-101).
    public func hasRecords(of other: ReplicaLog, before end: Int64) -> Bool {
        guard endOffset >= end else { return false }
        guard let epoch = other.epochs.last(where: { $0.offset < end })?.epoch, let first = epochs.first else {
            return true
        }
        let epochEnd = epochs.first { $0.epoch > epoch }?.offset ?? endOffset
        let hasHadEpoch = epoch < first.epoch || epochs.contains { $0.epoch == epoch }
        return hasHadEpoch && epochEnd >= end
    }

    /// Whether the other log is equal to this one, or to a first part of it.
    public func extends(_ other: ReplicaLog) -> Bool { hasRecords(of: other, before: other.endOffset) }
}
