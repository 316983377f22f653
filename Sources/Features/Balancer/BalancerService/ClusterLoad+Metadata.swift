import MartletBalancing
import MartletBytes
import MartletClocks
import MartletConfiguration
import MartletKafkaMessages
import MartletMetadata

extension ClusterLoad {
    /// Combines the metadata with what the brokers have reported.
    ///
    /// - Parameters:
    ///   - reports: of the brokers that have responded.
    ///   - now: the time by the clock of `history`.
    init(
        _ image: ClusterImage, reports: [NodeID: DescribeLoadResponse], history: ClusterHistory,
        settings: BrokerConfiguration.Balancer, now: MonotonicTime
    ) {
        let brokerTimeout = Interval.milliseconds(settings.brokerTimeout)
        var brokers = image.brokers.values.map { registered in
            let isLost = history.timeFenced(registered.id, now: now).map { $0 >= brokerTimeout } ?? false
            var broker = Broker(registered, report: reports[registered.id], isLost: isLost)
            broker.isInMaintenance = settings.brokersInMaintenance.contains(registered.id.rawValue)
            return broker
        }
        var partitions: [Partition] = []
        var firstIndex: [UUID: Int] = [:]
        for topic in image.topics.all {
            firstIndex[topic.id] = partitions.count
            for (number, state) in topic.partitions.enumerated() {
                var partition = Partition(TopicPartition(topic: topic.name, partition: Int32(number)), state: state)
                partition.wasMovedRecently = history.hasMoved(
                    TopicIDPartition(topicID: topic.id, partition: Int32(number)))
                partitions.append(partition)
            }
        }
        for (broker, report) in reports {
            for topic in report.topics {
                guard let first = firstIndex[topic.topicId], let known = image.topics[topic.topicId]?.partitions.indices
                else { continue }
                for row in topic.partitions where known.contains(Int(row.partitionIndex)) {
                    partitions[first + Int(row.partitionIndex)].add(row, of: broker)
                }
                for index in topic.failedPartitions where known.contains(Int(index)) {
                    partitions[first + Int(index)].failedReplicas.append(broker)
                }
            }
        }
        // The planner takes a broker that it does not know for lost. After a restore, such a broker may only be late to start.
        let mayBeLate = now - history.startTime < brokerTimeout
        for id in Set(partitions.lazy.flatMap(\.replicas)) where image.brokers[id] == nil {
            guard mayBeLate || settings.brokersInMaintenance.contains(id.rawValue) else { continue }
            brokers.append(Broker(id: id, rack: nil, state: .down))
        }
        self.init(brokers: brokers, partitions: partitions)
    }
}

extension ClusterLoad.Broker {
    fileprivate init(_ broker: BrokerImage, report: DescribeLoadResponse?, isLost: Bool) {
        let state: ClusterLoad.BrokerState =
            if broker.isActive, broker.demotion == nil {
                report == nil ? .unmeasured : .running
            } else {
                isLost ? .lost : .down
            }
        self.init(id: broker.id, rack: broker.registration.rack, state: state)
        for (index, disk) in (report?.disks ?? []).enumerated() {
            disks[index] = ClusterLoad.Disk(totalBytes: disk.totalBytes, usableBytes: disk.usableBytes)
            if disk.isFailed { hasFailedDisk = true }
        }
    }
}

extension ClusterLoad.Partition {
    fileprivate init(_ id: TopicPartition, state: PartitionState) {
        let replicas =
            state.isReassigning ? state.replicas.filter { !state.removingReplicas.contains($0) } : state.replicas
        self.init(id: id, replicas: replicas, inSyncReplicas: state.inSyncReplicas, leader: state.leader)
        addingReplicas = state.addingReplicas
        removingReplicas = state.removingReplicas
    }

    /// The size is that of the largest replica. The traffic counts only from the broker that the metadata has as the leader.
    fileprivate mutating func add(_ row: DescribeLoadResponse.PartitionLoad, of broker: NodeID) {
        measure(size: max(size, row.size), traffic: broker == leader ? row.traffic : traffic)
        if row.directory != 0 { directories[broker] = Int(row.directory) }
    }
}
