import MartletBalancing
import MartletBytes

let gigabyte: Int64 = 1 << 30
let megabyte: Int64 = 1 << 20

extension ClusterLoad {
    /// Running brokers from 1 on, and one topic whose replicas are all in sync.
    init(racks: [String?], replicas: [[NodeID]]) {
        let brokers = racks.enumerated().map { Broker(id: NodeID(Int32($0 + 1)), rack: $1, state: .running) }
        let partitions = replicas.enumerated().map { index, replicas in
            Partition(
                id: TopicPartition(topic: "t", partition: Int32(index)), replicas: replicas, inSyncReplicas: replicas,
                leader: replicas[0])
        }
        self.init(brokers: brokers, partitions: partitions)
    }

    init(brokerCount: Int, replicas: [[NodeID]]) {
        self.init(racks: Array(repeating: nil, count: brokerCount), replicas: replicas)
    }

    subscript(broker id: NodeID) -> Broker {
        get { brokers[Int(id.rawValue) - 1] }
        set { brokers[Int(id.rawValue) - 1] = newValue }
    }

    /// Takes a broker out of the in-sync replicas, and elects other leaders.
    mutating func fence(_ id: NodeID, as state: BrokerState) {
        self[broker: id].state = state
        for index in partitions.indices {
            partitions[index].inSyncReplicas.removeAll { $0 == id }
            if partitions[index].leader == id {
                partitions[index].leader = partitions[index].inSyncReplicas.first ?? .none
            }
        }
    }

    /// Gives each broker a disk of this size that has nothing but its replicas.
    mutating func measureDisks(totalBytes: Int64) {
        var used: [NodeID: Int64] = [:]
        for partition in partitions {
            for broker in partition.replicas { used[broker, default: 0] += partition.size }
        }
        for index in brokers.indices {
            let usable = max(totalBytes - used[brokers[index].id, default: 0], 0)
            brokers[index].disks[0] = Disk(totalBytes: totalBytes, usableBytes: usable)
        }
    }

    /// The cluster when these moves are complete.
    mutating func complete(_ moves: [BalancePlan.Move]) {
        let targets = Dictionary(uniqueKeysWithValues: moves.map { ($0.partition, $0.to) })
        for index in partitions.indices {
            guard let replicas = targets[partitions[index].id] else { continue }
            partitions[index].replicas = replicas
            partitions[index].inSyncReplicas = replicas.filter { self[broker: $0].state == .running }
            partitions[index].leader = partitions[index].inSyncReplicas.first ?? .none
        }
    }

    var plan: BalancePlan { BalancePlanner.plan(self, diskLimitPercent: 80) }

    func replicaCount(on broker: NodeID) -> Int { partitions.count { $0.replicas.contains(broker) } }

    func traffic(of broker: NodeID) -> Int64 { partitions.filter { $0.leader == broker }.map(\.traffic).reduce(0, +) }
}
