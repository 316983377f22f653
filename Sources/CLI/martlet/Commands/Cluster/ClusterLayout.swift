import Admin
import Bytes
import KafkaClientCore
import KafkaConnections
import Runtime

/// Which broker of a cluster has which replicas.
struct ClusterLayout {
    struct Partition {
        var leader: Int32?
        /// The preferred leader comes first. If the partition is moving, these are the replicas that it will have.
        var replicas: [Int32]
        var inSync: [Int32]
        /// Bytes of the leader's log, or of the largest one if the leader's size is unknown.
        var size: Int64
        var isMoving = false
        /// Replicas that are removed as soon as the new ones are in sync.
        var leaving: [Int32] = []
    }

    /// Ordered by ID.
    let brokers: [RegisteredBroker]
    var partitions: [TopicPartition: Partition]
    private let racks: [Int32: String]

    init(brokers: [RegisteredBroker], partitions: [TopicPartition: Partition]) {
        self.brokers = brokers
        self.partitions = partitions
        racks = Dictionary(uniqueKeysWithValues: brokers.map { ($0.id, $0.rack ?? "") })
    }

    /// The brokers that can take replicas.
    var active: [RegisteredBroker] { brokers.filter { !$0.isFenced } }

    /// The partitions in a fixed order.
    var sortedPartitions: [(id: TopicPartition, state: Partition)] {
        partitions.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// The number of different racks of these brokers. Brokers without a rack count as one rack.
    func rackCount(_ replicas: [Int32]) -> Int {
        Set(replicas.map { racks[$0] ?? "" }).count
    }
}

extension ClusterLayout {
    /// Partitions that another replica leads although the preferred one could.
    var partitionsWithOtherLeader: [TopicPartition] {
        let active = Set(active.map(\.id))
        return partitions.filter { _, state in
            guard let preferred = state.replicas.first, preferred != state.leader else { return false }
            return state.inSync.contains(preferred) && active.contains(preferred)
        }.keys.sorted()
    }

    /// The number of partitions that have a replica on a broker now, or will have one.
    func partitionCount(of broker: Int32) -> Int {
        partitions.values.count { $0.replicas.contains(broker) || $0.leaving.contains(broker) }
    }

    /// A sentence for each broker that is dead or has replicas that are not in sync.
    var shortcomings: [String] {
        let dead = Set(brokers.filter(\.isFenced).map(\.id))
        return dead.union(loads.filter { $0.value.behind > 0 }.keys).sorted().map { id in
            dead.contains(id) ? "broker \(id) is dead" : "broker \(id) has replicas that are not in sync"
        }
    }
}

/// What one broker has.
struct BrokerLoad: Equatable {
    var leaders = 0
    var partitions = 0
    /// Partitions whose replica on this broker is not in sync.
    var behind = 0
    var size: Int64 = 0
}

extension ClusterLayout {
    var loads: [Int32: BrokerLoad] {
        var loads: [Int32: BrokerLoad] = [:]
        for partition in partitions.values {
            if let leader = partition.leader { loads[leader, default: BrokerLoad()].leaders += 1 }
            for replica in partition.replicas {
                loads[replica, default: BrokerLoad()].partitions += 1
                loads[replica, default: BrokerLoad()].size += partition.size
                if !partition.inSync.contains(replica) { loads[replica, default: BrokerLoad()].behind += 1 }
            }
        }
        return loads
    }
}

// MARK: - Reading it from a cluster

extension ClusterLayout {
    init(
        _ brokers: [RegisteredBroker], _ cluster: ClusterMetadata, _ moving: [TopicPartition: OngoingReassignment],
        sizes: [Int32: [TopicPartition: Int64]]
    ) {
        var partitions: [TopicPartition: Partition] = [:]
        for topic in cluster.topics.values {
            for partition in topic.partitions {
                let id = TopicPartition(topic: topic.name, partition: partition.index)
                let known = partition.replicas.compactMap { sizes[$0]?[id] }
                let size = partition.leader.flatMap { sizes[$0]?[id] } ?? known.max() ?? 0
                partitions[id] = Partition(
                    leader: partition.leader, replicas: moving[id]?.target ?? partition.replicas,
                    inSync: partition.inSyncReplicas, size: size, isMoving: moving[id] != nil,
                    leaving: moving[id]?.removing ?? [])
            }
        }
        self.init(brokers: brokers, partitions: partitions)
    }

    /// Asks a cluster for its layout. Sizes are missing where a broker does not answer.
    static func read(_ session: ClusterSession, then: @escaping (ClusterLayout) -> Void) {
        session.ask(session.client.admin.cluster.describeBrokers) { brokers in
            session.ask(
                { session.client.describeCluster(completion: $0) },
                { cluster in
                    // The controller may be dead, and not fenced yet.
                    session.ask({ session.client.admin.reassignments.list(at: .any, completion: $0) }) { moving in
                        let running = brokers.filter { !$0.isFenced && cluster.brokers[$0.id] != nil }
                        session.readSizes(of: running.map(\.id)[...], [:]) { sizes in
                            then(ClusterLayout(brokers, cluster, moving, sizes: sizes))
                        }
                    }
                })
        }
    }
}

extension ClusterSession {
    /// Asks the cluster something. An error ends the command.
    func ask<Answer>(
        _ question: (@escaping (Result<Answer, ClientError>) -> Void) -> Void, _ then: @escaping (Answer) -> Void
    ) {
        question { result in
            switch result {
            case .failure(let error): self.fail(error)
            case .success(let answer): then(answer)
            }
        }
    }

    /// Reads min.insync.replicas of topics. Those whose settings cannot be read are left out.
    func readMinimums(of topics: [String], then: @escaping ([String: Int]) -> Void) {
        guard !topics.isEmpty else { return then([:]) }
        client.admin.settings.describe(of: topics.map(SettingsOwner.topic), names: ["min.insync.replicas"]) { results in
            var minimums: [String: Int] = [:]
            for (topic, result) in zip(topics, results) {
                if case .success(let settings) = result, let text = settings.first?.value {
                    minimums[topic] = Int(text)
                }
            }
            then(minimums)
        }
    }

    /// Reads how many bytes the replicas on these brokers take.
    func readSizes(
        of brokers: ArraySlice<Int32>, _ known: [Int32: [TopicPartition: Int64]],
        then: @escaping ([Int32: [TopicPartition: Int64]]) -> Void
    ) {
        guard let broker = brokers.first else { return then(known) }
        // A broker that hangs is shown without sizes.
        client.admin.cluster.describeLogDirectories(of: broker, timeout: .seconds(5)) { result in
            var known = known
            if case .success(let directories) = result {
                known[broker] = directories.reduce(into: [:]) { $0.merge($1.sizes) { max($0, $1) } }
            }
            self.readSizes(of: brokers.dropFirst(), known, then: then)
        }
    }
}
