import MartletBytes
package import MartletKafkaClientCore

/// An offset in a partition, with what shows later whether it still means the same record.
///
/// An offset alone means another record after an unclean election has truncated the log (KIP-320), or after the topic was
/// deleted and created again (KIP-516). So commit, store and seek to a position, such as ``ConsumerRecord/nextPosition``.
/// It is encoded as an object with its three properties. See <doc:DeliveryGuarantees>.
public struct LogPosition: Hashable, Sendable {
    package let core: CoreLogPosition

    package init(_ core: CoreLogPosition) { self.core = core }

    /// Makes a position again from its stored properties.
    ///
    /// - Throws: `invalidArgument` if `topicID` is not the text of a topic id.
    public init(topicID: String?, offset: Int64, leaderEpoch: Int32?) throws {
        guard let id = UUID(topicID ?? UUID.zero.description) else {
            throw KafkaError(.invalidArgument, "a topic id has 22 characters of URL-safe Base64")
        }
        core = CoreLogPosition(topicID: id, offset: offset, leaderEpoch: leaderEpoch ?? -1)
    }

    /// An offset in whichever log the partition has when it is used. An earlier loss of records goes unnoticed.
    public static func unverified(offset: Int64) -> LogPosition { LogPosition(.unverified(offset: offset)) }

    /// The topic's id, as Kafka's tools show it; nil if it is unknown.
    public var topicID: String? { core.topicID.isZero ? nil : core.topicID.description }
    /// The offset of the next record to read.
    public var offset: Int64 { core.offset }
    /// An epoch whose leader had all records before ``offset``; nil if it is unknown.
    ///
    /// Two positions with the same offset can differ in it, so compare their offsets to measure progress.
    public var leaderEpoch: Int32? { core.leaderEpoch < 0 ? nil : core.leaderEpoch }
}

extension LogPosition: Codable {
    private struct Properties: Codable {
        let topicID: String?
        let offset: Int64
        let leaderEpoch: Int32?
    }

    /// - Throws: the decoder's errors, or as ``init(topicID:offset:leaderEpoch:)``.
    public init(from decoder: any Decoder) throws {
        let stored = try Properties(from: decoder)
        try self.init(topicID: stored.topicID, offset: stored.offset, leaderEpoch: stored.leaderEpoch)
    }

    /// - Throws: the encoder's errors.
    public func encode(to encoder: any Encoder) throws {
        try Properties(topicID: topicID, offset: offset, leaderEpoch: leaderEpoch).encode(to: encoder)
    }
}

package typealias CoreLogPosition = MartletKafkaClientCore.LogPosition
