import Admin
import ArgumentParsing
import Bytes
import KafkaClientCore

/// The settings that limit how fast the brokers copy partitions (KIP-73), as `kafka-reassign-partitions --throttle` has them.
enum ReassignmentThrottle {
    struct Change: Equatable {
        var owner: SettingsOwner
        var settings: [SettingOverride]
    }

    /// Brokers that have a partition, and brokers that copy it.
    struct Copy: Equatable {
        var sources: [Int32]
        var targets: [Int32]
    }

    private static let rates = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"]
    private static let replicas = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"]

    /// - Parameter running: the brokers that can take settings.
    static func set(
        _ bytesPerSecond: Int64, for copies: [TopicPartition: Copy], running: Set<Int32>
    ) -> [Change] {
        var topics: [String: [[String]]] = [:]
        for (partition, copy) in copies.sorted(by: { $0.key < $1.key }) {
            for (side, brokers) in [copy.sources, copy.targets].enumerated() {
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
        let brokers = Set(copies.values.flatMap { $0.sources + $0.targets }).intersection(running)
        return lists
            + brokers.sorted().map { broker in
                Change(
                    owner: .broker(broker),
                    settings: rates.map { SettingOverride(name: $0, value: "\(bytesPerSecond)") })
            }
    }

    static func remove(topics: some Sequence<String>, brokers: some Sequence<Int32>) -> [Change] {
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

extension ClusterSession {
    /// Changes settings of one topic or broker after the other.
    ///
    /// - Parameter then: gets the errors.
    func change(
        _ changes: ArraySlice<ReassignmentThrottle.Change>, _ errors: [ClientError] = [],
        then: @escaping ([ClientError]) -> Void
    ) {
        guard let change = changes.first else { return then(errors) }
        client.admin.settings.alter(of: change.owner, change.settings) { result in
            var errors = errors
            if case .failure(let error) = result { errors.append(error) }
            self.change(changes.dropFirst(), errors, then: then)
        }
    }
}

/// Bytes in a second: `50M` for 50 MiB.
struct ByteRateArgument: ExpressibleByArgument, Equatable {
    let bytesPerSecond: Int64

    init(argument: String) throws(InvalidArgument) {
        let shifts: [Character: Int64] = ["K": 10, "M": 20, "G": 30]
        let shift = argument.last.flatMap { shifts[$0] }
        let number = Int64(shift == nil ? argument[...] : argument.dropLast()) ?? 0
        let (bytes, isTooLarge) = number.multipliedReportingOverflow(by: 1 << (shift ?? 0))
        guard number > 0, !isTooLarge else {
            throw InvalidArgument("must be a number of bytes such as 5000000, 500K or 50M")
        }
        bytesPerSecond = bytes
    }

    var argumentText: String { "\(bytesPerSecond)" }
}
