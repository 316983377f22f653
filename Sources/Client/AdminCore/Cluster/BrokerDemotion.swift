import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText
import MartletTextFormats

/// A symptom of a broker that is sick although it runs, with its measurement.
package struct BrokerSymptom: Sendable, Equatable, CustomStringConvertible {
    /// The numbers are those of DescribeCluster and DescribeQuorum.
    package enum Kind: Int8, Sendable {
        case unresponsive = 1
        case stalledShard = 2
        case stalledDisk = 3
        case slowDisk = 4
    }

    /// nil for a symptom that only a later version knows.
    package let kind: Kind?
    /// How long the symptom had lasted, or how long a sync took.
    package let milliseconds: Int64

    package init(_ kind: Kind?, milliseconds: Int64) {
        self.kind = kind
        self.milliseconds = milliseconds
    }

    /// The name in JSON, which the brokers' metrics and logs use too.
    var name: String {
        switch kind {
        case .unresponsive?: "unresponsive"
        case .stalledShard?: "stalled_shard"
        case .stalledDisk?: "stalled_disk"
        case .slowDisk?: "slow_disk"
        case nil: "unknown"
        }
    }

    /// A phrase such as "syncs that take 203 ms".
    package var description: String {
        switch kind {
        case .unresponsive?: "a silence of \(milliseconds) ms"
        case .stalledShard?: "a shard that is blocked for \(milliseconds) ms"
        case .stalledDisk?: "a sync that hangs for \(milliseconds) ms"
        case .slowDisk?: "syncs that take \(milliseconds) ms"
        case nil: "an unknown symptom that measures \(milliseconds) ms"
        }
    }
}

/// Why and since when other brokers do the work of one that runs. See docs/operate/DEMOTION.md.
package struct BrokerDemotion: Sendable, Equatable {
    /// When it began, in milliseconds since 1970.
    package let timestamp: Int64
    /// nil if an operator has demoted the broker.
    package let symptom: BrokerSymptom?
    /// The brokers that have seen the symptom.
    package let witnesses: [Int32]
    /// How long the broker has to be free of symptoms before an automatic demotion ends.
    package let waitMs: Int64

    init(_ message: DescribeClusterResponse.BrokerDemotion) {
        timestamp = message.timestamp
        let kind = BrokerSymptom.Kind(rawValue: message.symptom)
        symptom = message.symptom == 0 ? nil : BrokerSymptom(kind, milliseconds: message.measurementMs)
        witnesses = message.witnesses
        waitMs = message.waitMs
    }

    package var isAutomatic: Bool { symptom != nil }

    /// A phrase that follows "demoted", such as "for syncs that take 203 ms".
    package var reason: String { symptom.map { "for \($0)" } ?? "by an operator" }
}

extension BrokerDemotion: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "since": .integer(timestamp), "reason": .string(reason), "symptom": .nullable(symptom?.name),
            "measurementMs": .nullable(symptom?.milliseconds), "witnesses": .array(witnesses.map { .integer($0) }),
            "waitMs": .nullable(isAutomatic ? waitMs : nil),
        ])
    }
}

/// What a demoted broker still does for its partitions.
package struct RemainingRoles: Sendable, Equatable {
    private(set) var led: [TopicPartition] = []
    /// The partitions in which it is an in-sync follower.
    private(set) var followed: [TopicPartition] = []
    /// The number of its replicas that are not in sync.
    private(set) var outOfSyncCount = 0

    package init(of broker: Int32, in cluster: ClusterMetadata) {
        for topic in cluster.topics.values {
            for partition in topic.partitions where partition.replicas.contains(broker) {
                let id = TopicPartition(topic: topic.name, partition: partition.index)
                if partition.leader == broker {
                    led.append(id)
                } else if !partition.inSyncReplicas.contains(broker) {
                    outOfSyncCount += 1
                } else if partition.leader != nil {
                    followed.append(id)
                }
            }
        }
        led.sort()
        followed.sort()
    }

    /// A sentence for each kind of partition, with the reason.
    package var sentences: [String] {
        var sentences: [String] = []
        if outOfSyncCount > 0 {
            sentences.append("It has left the in-sync replicas of \(counted(outOfSyncCount, "partition")).")
        }
        if led.isEmpty {
            sentences.append("It leads no partition.")
        } else {
            sentences.append("It still leads \(Self.list(led)), because no other in-sync replica can take over.")
        }
        if !followed.isEmpty {
            sentences.append(
                """
                Writes with acks=all still wait for it in \(Self.list(followed)), because two replicas, or \
                min.insync.replicas, have to stay in sync.
                """)
        }
        return sentences
    }

    private static func list(_ partitions: [TopicPartition]) -> String { named(partitions.map(\.description)) }
}

extension RemainingRoles: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "leads": .array(led.map(\.json)), "inSyncFollower": .array(followed.map(\.json)),
            "outOfSync": .integer(outOfSyncCount),
        ])
    }
}
