import MartletBytes
import MartletKafkaClientCore

/// The settings that limit how fast the brokers replicate partitions (KIP-73), as `kafka-reassign-partitions --throttle` has them.
package enum ReassignmentThrottle {
    package struct Change: Equatable {
        package var owner: SettingsOwner
        package var settings: [SettingOverride]
    }

    /// Brokers that have a partition, and brokers that replicate it.
    struct Transfer: Equatable {
        var sources: [Int32]
        var targets: [Int32]
    }

    private static let rates = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"]
    private static let replicas = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"]

    /// - Parameter running: the brokers that can take settings.
    static func set(
        _ bytesPerSecond: Int64, for transfers: [TopicPartition: Transfer], running: Set<Int32>
    ) -> [Change] {
        var topics: [String: [[String]]] = [:]
        for (partition, transfer) in transfers.sorted(by: { $0.key < $1.key }) {
            for (side, brokers) in [transfer.sources, transfer.targets].enumerated() {
                topics[partition.topic, default: [[], []]][side] += brokers.map { "\(partition.partition):\($0)" }
            }
        }
        let lists = topics.sorted { $0.key < $1.key }.map { topic, sides in
            Change(
                owner: .topic(topic),
                settings: zip(replicas, sides).map {
                    SettingOverride(name: $0, value: $1.joined(separator: ","))
                })
        }
        let brokers = Set(transfers.values.flatMap { $0.sources + $0.targets }).intersection(running)
        return lists
            + brokers.sorted().map { broker in
                Change(
                    owner: .broker(broker),
                    settings: rates.map { SettingOverride(name: $0, value: "\(bytesPerSecond)") })
            }
    }

    package static func remove(topics: some Sequence<String>, brokers: some Sequence<Int32>) -> [Change] {
        Set(topics).sorted().map { topic in
            Change(owner: .topic(topic), settings: replicas.map { SettingOverride(name: $0, value: nil) })
        }
            + brokers.sorted().map { broker in
                Change(owner: .broker(broker), settings: rates.map { SettingOverride(name: $0, value: nil) })
            }
    }

    /// What removes these changes.
    static func undo(_ changes: [Change]) -> [Change] {
        changes.map { change in
            Change(owner: change.owner, settings: change.settings.map { SettingOverride(name: $0.name, value: nil) })
        }
    }
}

extension SettingsAdmin {
    /// Changes settings of one topic or broker after the other.
    ///
    /// - Parameter completion: gets the errors.
    package func apply(
        _ changes: ArraySlice<ReassignmentThrottle.Change>, _ errors: [ClientError] = [],
        completion: @escaping ([ClientError]) -> Void
    ) {
        guard let change = changes.first else { return completion(errors) }
        alter(of: change.owner, change.settings) { result in
            var errors = errors
            if case .failure(let error) = result { errors.append(error) }
            apply(changes.dropFirst(), errors, completion: completion)
        }
    }
}
