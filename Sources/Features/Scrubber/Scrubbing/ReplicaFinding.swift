import MartletBytes
import MartletKafkaMessages

/// Something that an operator should know about one replica.
package typealias ReplicaFinding = ManageScrubberResponse.ReplicaFinding

extension ReplicaFinding {
    package enum Kind: Int8, CaseIterable, Sendable {
        /// The offsets cannot be read, and have not been repaired.
        case damaged
        /// Intact replicas differ at the offsets, and no majority agrees.
        case different
        /// The replica could not be checked. The detail is the reason.
        case unchecked
        case repaired
        /// The detail is the path of a `.cut` file.
        case cutFile
    }

    /// A response has at most so many findings of each kind.
    package static let maximumCount = 100

    package init(_ kind: Kind, in id: TopicPartition, offsets: Range<Int64> = 0..<0, detail: String = "") {
        self.init(
            kind: kind.rawValue, topic: id.topic, partition: id.partition, startOffset: offsets.lowerBound,
            endOffset: offsets.upperBound, detail: detail)
    }
}

extension [ReplicaFinding] {
    package func of(_ kind: ReplicaFinding.Kind) -> Self { filter { $0.kind == kind.rawValue } }
}
