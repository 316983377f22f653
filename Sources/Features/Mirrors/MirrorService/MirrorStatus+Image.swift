import Bytes
import KafkaMessages
import Metadata
import Mirroring
import Partitions
import Runtime

extension MirrorStatus {
    /// Combines a mirror's metadata with the brokers' reports.
    init(_ name: String, in image: ClusterImage, reports: [(broker: NodeID, status: MirrorStatus)]) {
        self = reports.first { $0.broker == image.controllerID }?.status ?? MirrorStatus()
        self.name = name
        let texts = image.mirrors.settings[name] ?? [:]
        settings = texts.filter { !MirrorSettings.isSecret($0.key) }.sorted { $0.key < $1.key }.map { key, value in
            var setting = ManageMirrorsResponse.MirrorSetting()
            (setting.name, setting.value) = (key, value)
            return setting
        }
        var reported: [TopicPartition: MirroredPartitionStatus] = [:]
        for (broker, status) in reports {
            for topic in status.topics {
                let states = image.topics[topic.name]?.partitions ?? []
                for partition in topic.partitions
                where states.indices.contains(Int(partition.index)) && states[Int(partition.index)].leader == broker {
                    reported[TopicPartition(topic: topic.name, partition: partition.index)] = partition
                }
            }
        }
        topics = image.mirroredTopics(of: name).map { topic, mirrored in
            var status = MirroredTopicStatus()
            (status.name, status.sourceName) = (topic.name, mirrored.sourceName)
            status.partitions = (0..<min(Int32(topic.partitions.count), mirrored.promotedPartitions ?? .max)).map {
                index in
                MirroredPartitionStatus(
                    PartitionKey(topicID: topic.id, partition: index),
                    reported: reported[TopicPartition(topic: topic.name, partition: index)], mirrored, in: image)
            }
            return status
        }
    }
}

extension MirroredPartitionStatus {
    /// Combines the leader's report with the metadata.
    init(_ key: PartitionKey, reported: MirroredPartitionStatus?, _ mirrored: MirroredTopic, in image: ClusterImage) {
        let notes = image.mirrors.notes(of: key.topicID, key.partition)
        self = reported ?? MirroredPartitionStatus()
        index = key.partition
        if reported == nil { problem = "its leader here is missing, or does not respond" }
        gaps = notes.gaps.map { offsets in
            var gap = ManageMirrorsResponse.MirrorGap()
            (gap.start, gap.end) = (offsets.lowerBound, offsets.upperBound)
            return gap
        }
        if let end = notes.end {
            // A leader reports a partition until its markers are committed.
            (mirroringState, problem) = (reported == nil ? .promoted : .promoting, notes.halt)
            (committedOffset, verifiedOffset, sourceEndOffset) = (end.offset, end.offset, end.sourceEndOffset)
            transactions = end.openTransactions.map { .init($0) }
        } else if mirrored.isPromoted {
            mirroringState = .promoting
        } else if let halt = notes.halt {
            (mirroringState, problem) = (.halted, halt)
        } else if image.mirrors.settings[mirrored.mirror]?[MirrorSettings.Key.state.rawValue]
            == MirrorSettings.State.paused.rawValue
        {
            (mirroringState, problem) = (.paused, nil)
        }
    }
}

extension ManageMirrorsResponse.UnfinishedTransaction {
    init(_ transaction: MirrorEnd.Transaction) {
        self.init()
        (producerId, producerEpoch, firstOffset) = (
            transaction.producerID, transaction.producerEpoch, transaction.firstOffset
        )
    }
}
