import MartletAdminCore
public import MartletClient
import MartletKafkaClientCore

extension KafkaAdmin {
    /// A partition, and the ids of the brokers that have it.
    public struct PartitionDescription: Hashable, Sendable {
        public let id: TopicPartition
        /// Nil while it is offline.
        public let leader: Int?
        public let replicas: [Int]
        public let inSyncReplicas: [Int]

        init(_ partition: ClusterMetadata.Partition, of topic: String) {
            id = TopicPartition(topic, Int(partition.index))
            leader = partition.leader.map(Int.init)
            replicas = partition.replicas.map(Int.init)
            inSyncReplicas = partition.inSyncReplicas.map(Int.init)
        }
    }

    /// What has settings.
    public enum Resource: Hashable, Sendable {
        case topic(String)
        case group(String)
        case broker(id: Int)
        /// What all brokers inherit.
        case brokerDefaults

        var core: SettingsOwner {
            switch self {
            case .topic(let name): .topic(name)
            case .group(let name): .group(name)
            case .broker(let id): .broker(Int32(clamping: id))
            case .brokerDefaults: .brokerDefaults
            }
        }
    }

    /// The value of a setting.
    public struct Setting: Hashable, Sendable {
        /// Nil if it has none, or is a secret.
        public let value: String?
        /// Whether it is not set for the resource itself.
        public let isInherited: Bool
    }

    /// A group's members, and how far it has read.
    public struct GroupDescription: Hashable, Sendable {
        /// A consumer in a group.
        public struct Member: Hashable, Sendable {
            public let id: String
            public let clientID: String
            public let host: String
            public let assignment: [TopicPartition]
        }

        /// A group's place in a partition.
        public struct Progress: Hashable, Sendable {
            /// The offset of the next record to read; nil if none was committed.
            public let committed: Int64?
            /// The high watermark; nil if it could not be found out.
            public let end: Int64?
            /// The offsets from the committed one to the last record. Apache Kafka counts to the high watermark.
            public let lag: Int64?
            /// The age of the oldest unread record.
            public let lagTime: Duration?
        }

        /// In Kafka's words, such as `Stable` or `Empty`.
        public let state: String
        public let members: [Member]
        /// Those that are assigned, or have a committed offset.
        public let partitions: [TopicPartition: Progress]
        /// The sum of the known lags.
        public let lag: Int64
        /// The records that `lag` leaves out, because the group has no committed offset in their partitions. How many of
        /// them it reads depends on the `auto.offset.reset` of its members.
        public let uncommitted: Int64

        init(_ report: GroupReport) {
            state = report.description.state
            lag = report.lag
            uncommitted = report.uncommitted
            members = report.description.members.map {
                Member(
                    id: $0.id, clientID: $0.clientId, host: $0.host, assignment: $0.assignment.map(TopicPartition.init))
            }
            partitions = report.rows.reduce(into: [:]) { partitions, row in
                partitions[TopicPartition(row.partition)] = Progress(
                    committed: row.committed?.offset, end: row.end, lag: row.lag,
                    lagTime: row.lagMilliseconds(now: report.now).map(Duration.milliseconds))
            }
        }
    }
}
