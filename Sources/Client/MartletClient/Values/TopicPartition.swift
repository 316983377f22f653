public import FoundationEssentials
package import MartletBytes
import MartletKafkaClientCore

/// One partition of a topic. Partitions are numbered from 0.
public struct TopicPartition: Hashable, Comparable, Sendable, CustomStringConvertible {
    public var topic: String
    public var partition: Int

    public init(_ topic: String, _ partition: Int) {
        self.topic = topic
        self.partition = partition
    }

    package init(_ core: CorePartition) { self.init(core.topic, Int(core.partition)) }

    package var core: CorePartition { CorePartition(topic: topic, partition: Int32(clamping: partition)) }

    /// As in Kafka's logs: `orders-3`.
    public var description: String { "\(topic)-\(partition)" }

    public static func < (left: Self, right: Self) -> Bool {
        (left.topic, left.partition) < (right.topic, right.partition)
    }
}

package typealias CorePartition = MartletBytes.TopicPartition

/// A place in a partition that is looked up in its present log. To come back to a record later, store a ``LogPosition``.
public enum Position: Hashable, Sendable {
    /// The oldest record that is still there.
    case earliest
    /// After the newest record.
    case latest
    case offset(Int64)
    /// The first record of that time or later; after the newest if there is none.
    case timestamp(Date)

    var core: StartPosition {
        switch self {
        case .earliest: .earliest
        case .latest: .latest
        case .offset(let offset): .offset(offset)
        case .timestamp(let date): .timestamp(date.milliseconds ?? (date.timeIntervalSince1970 < 0 ? 0 : .max))
        }
    }
}
