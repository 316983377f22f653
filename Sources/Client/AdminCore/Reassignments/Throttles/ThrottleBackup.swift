import MartletBytes

/// Kafka throttles what a leader sends and what a follower fetches by separate settings (KIP-73).
enum ThrottleSide: String, CaseIterable {
    case leader, follower

    /// A setting of a broker, in bytes per second.
    var rateSetting: String { "\(rawValue).replication.throttled.rate" }
    /// A setting of a topic: `*`, or a list of `partition:broker`.
    var replicasSetting: String { "\(rawValue).replication.throttled.replicas" }
}

/// One entry in a topic's lists of throttled replicas.
struct ThrottledReplica: Hashable {
    let side: ThrottleSide
    let partition: TopicPartition
    let broker: Int32

    var entry: String { "\(partition.partition):\(broker)" }
}

/// The throttle that a broker had before moves changed it. The broker keeps it as a setting, because the command that ends the
/// last move is often not the one that began the first.
struct ThrottleBackup: Equatable {
    static let setting = "martlet.reassignment.throttled.backup"

    /// The bytes per second that the moves have set; nil if that is not known.
    var moveRate: Int64?
    var rates: [ThrottleSide: Int64] = [:]
    /// The broker's replicas of moving partitions that were throttled before.
    var replicas: Set<ThrottledReplica> = []

    /// As in `follower:5000,leader:orders:0,move:204800`.
    var text: String {
        var elements = rates.map { "\($0.key.rawValue):\($0.value)" }
        elements += replicas.map { "\($0.side.rawValue):\($0.partition.topic):\($0.partition.partition)" }
        if let moveRate { elements.append("move:\(moveRate)") }
        return elements.sorted().joined(separator: ",")
    }
}

extension ThrottleBackup {
    /// Reads `text`, without the elements that it does not understand.
    init(text: String, broker: Int32) {
        self.init()
        for element in text.split(separator: ",") {
            let fields = element.split(separator: ":").map(String.init)
            guard fields.count > 1 else { continue }
            if fields[0] == "move" { moveRate = Int64(fields[1]) }
            guard let side = ThrottleSide(rawValue: fields[0]) else { continue }
            if fields.count == 2 {
                rates[side] = Int64(fields[1])
            } else if let index = Int32(fields[2]) {
                let partition = TopicPartition(topic: fields[1], partition: index)
                replicas.insert(ThrottledReplica(side: side, partition: partition, broker: broker))
            }
        }
    }
}
