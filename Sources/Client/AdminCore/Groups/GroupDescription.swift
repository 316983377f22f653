import MartletBytes
import MartletTextFormats

/// A group as a broker lists it.
public struct ListedGroup: Sendable, Equatable {
    public let name: String
    /// What its members speak among themselves: `consumer`, `connect`; empty for a group that only keeps offsets.
    public let protocolType: String
    /// In Kafka's words: `Stable`, `Empty`; nil from brokers before Kafka 2.6.
    public let state: String?
    /// `classic`, `consumer`, `share`, `streams`; nil from brokers before Kafka 3.8.
    public let type: String?
    /// The broker that has listed it.
    var coordinator: Int32 = -1
}

/// A group and its members.
public struct GroupDescription: Sendable, Equatable {
    public enum Kind: String, Sendable {
        /// The members assign partitions among themselves.
        case classic
        /// The broker assigns them (KIP-848).
        case consumer
        /// The members share partitions, and acknowledge each record (KIP-932).
        case share
        /// The broker assigns the tasks of Kafka Streams (KIP-1071).
        case streams
    }

    public struct Member: Sendable, Equatable {
        public let id: String
        /// Of a static member.
        public let instanceId: String?
        public let clientId: String
        public let host: String
        /// What it reads now, in order.
        public let assignment: [TopicPartition]
        /// What it is to read, where the broker assigns, in order; nil in a classic group.
        public let target: [TopicPartition]?
        /// Topics that it wants to read; nil where it does not say so in a form that is known.
        public let subscription: [String]?
        /// Only in a group of the kind `consumer`.
        package var epoch: Int32?
    }

    public let name: String
    public let kind: Kind
    /// In Kafka's words: `Stable`, `Empty`, `Reconciling`.
    public let state: String
    public let protocolType: String
    /// Empty while there is none.
    public let assignor: String
    /// The epoch of a group whose partitions the broker assigns; nil for a classic one, which does not report it.
    public let epoch: Int32?
    /// The broker that coordinates it.
    public let coordinator: Int32
    /// In the order of their ids.
    public let members: [Member]
    /// The epoch of the members' target assignments. Only in a group of the kind `consumer`.
    package var targetEpoch: Int32?
}

extension ListedGroup: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "group": .string(name), "type": .nullable(type), "state": .nullable(state),
            "protocolType": .string(protocolType),
        ])
    }
}

extension GroupDescription.Member: JSONRepresentable {
    package var json: JSON {
        func list(_ partitions: [TopicPartition]) -> JSON {
            .array(partitions.map { JSON(members: ["topic": .string($0.topic), "partition": .integer($0.partition)]) })
        }
        return JSON(members: [
            "member": .string(id), "instance": .nullable(instanceId), "client": .string(clientId),
            "host": .string(host), "assignment": list(assignment), "target": target.map(list),
        ])
    }
}
