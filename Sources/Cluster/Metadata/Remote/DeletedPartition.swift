public import MartletBytes

/// Where a partition ended when its topic was deleted. A topic that is restored under that name gives its new records the
/// offsets from there on. Otherwise:
///
/// 1. A restore point has the partition up to offset 100. A consumer reads on to 200, and the topic is deleted.
/// 2. The topic is restored, and new records get the offsets from 100 on.
/// 3. The consumer goes on at 200, and skips 100 of them.
///
/// Leader epochs do not prevent this. librdkafka commits its old position, reads it back, and does not validate it.
public struct DeletedPartition: Sendable, Equatable {
    /// A partition whose end is unknown is assumed to have taken no more offsets than this since its last upload.
    public static let assumedGrowth: Int64 = 1_000_000_000

    public let name: TopicPartition
    public let topicID: UUID
    /// The epoch of its last leader.
    public let leaderEpoch: LeaderEpoch
    /// The backup's round at the deletion. No point of a later round has the topic.
    public let round: Int64
    /// The end in the bucket, or that of an earlier topic with this name if it is higher.
    let minimumEndOffset: Int64
    /// The end of the last leader's log; nil unless that leader has reported it.
    public var reportedEndOffset: Int64?

    /// No consumer has a higher position in a partition with this name.
    public var endOffset: Int64 { max(minimumEndOffset, reportedEndOffset ?? (minimumEndOffset &+ Self.assumedGrowth)) }
}

// MARK: - Stored form

extension DeletedPartition {
    func encode(into writer: inout ByteWriter) {
        writer.writeField(name.topic)
        writer.writeVarint(name.partition)
        writer.write(topicID)
        writer.writeVarint(leaderEpoch.rawValue)
        writer.writeVarlong(round)
        writer.writeVarlong(minimumEndOffset)
        writer.write(reportedEndOffset != nil)
        if let reportedEndOffset { writer.writeVarlong(reportedEndOffset) }
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        name = TopicPartition(topic: try cursor.field(), partition: try cursor.varint())
        topicID = try cursor.uuid()
        leaderEpoch = LeaderEpoch(try cursor.varint())
        round = try cursor.naturalNumber()
        minimumEndOffset = try cursor.varlong()
        reportedEndOffset = try cursor.bool() ? try cursor.varlong() : nil
    }
}
