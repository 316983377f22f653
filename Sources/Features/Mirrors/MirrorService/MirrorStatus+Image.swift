import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletPartitions
import MartletRuntime

extension MirrorStatus {
    /// What one broker knows of a mirror beyond the metadata.
    typealias Report = (broker: NodeID, status: MirrorStatus)

    /// Combines a mirror's metadata with the brokers' reports.
    init(_ name: String, in image: ClusterImage, reports: [Report]) {
        // Only the controller has the outcome of the last round.
        let controllerReport = reports.first { $0.broker == image.controllerID }
        self = controllerReport?.status ?? MirrorStatus()
        self.name = name
        // DESCRIBE on the cluster is enough to see a status, so it must not have the credentials for the source.
        let texts = image.mirrors.settings[name] ?? [:]
        let shown = texts.filter { !MirrorsImage.isSecret($0.key) }.sorted { $0.key < $1.key }
        settings = shown.map { ManageMirrorsResponse.MirrorSetting(name: $0.key, valueBytes: Array($0.value.utf8)) }

        let reported = Self.partitionsReportedByLeaders(reports, in: image)
        // A position that is set after the promotion must not be overtaken by the mirror's last offsets.
        let unsettled = Set(reports.flatMap(\.status.topics).filter(\.partitions.isEmpty).map(\.name))
        topics = image.mirroredTopics(of: name).map { topic, mirrored in
            // Partitions that were added after a promotion were never mirrored.
            let count = min(Int32(topic.partitions.count), mirrored.promotedPartitions ?? .max)
            let partitions = (0..<count).map { index in
                var status = MirroredPartitionStatus(
                    TopicIDPartition(topicID: topic.id, partition: index),
                    reported: reported[TopicPartition(topic: topic.name, partition: index)], topic: mirrored, in: image)
                if status.mirroringState == .promoted, unsettled.contains(topic.name) {
                    status.mirroringState = .promoting
                }
                return status
            }
            return MirroredTopicStatus(
                name: topic.name, sourceName: mirrored.sourceName, partitions: partitions,
                letterSources: image.sources(ofLettersIn: topic.name))
        }
    }

    /// Returns what the current leaders report. A deposed leader may still report a partition too.
    private static func partitionsReportedByLeaders(
        _ reports: [Report], in image: ClusterImage
    ) -> [TopicPartition: MirroredPartitionStatus] {
        var reported: [TopicPartition: MirroredPartitionStatus] = [:]
        for (broker, status) in reports {
            for topic in status.topics {
                let states = image.topics[topic.name]?.partitions ?? []
                for partition in topic.partitions {
                    let index = Int(partition.index)
                    guard states.indices.contains(index), states[index].leader == broker else { continue }
                    reported[TopicPartition(topic: topic.name, partition: partition.index)] = partition
                }
            }
        }
        return reported
    }
}

extension MirroredPartitionStatus {
    /// Combines the leader's report with the metadata, which takes precedence.
    init(_ key: TopicIDPartition, reported: MirroredPartitionStatus?, topic: MirroredTopic, in image: ClusterImage) {
        let checkpoint = image.mirrors.notes(of: key.topicID, key.partition)
        let mirrorState = image.mirrors.settings[topic.mirror]?[MirrorSettings.Key.state.rawValue]
        self = reported ?? MirroredPartitionStatus(problem: "its leader here is missing, or does not respond")
        index = key.partition
        gaps = checkpoint.gaps.map { ManageMirrorsResponse.MirrorGap(start: $0.lowerBound, end: $0.upperBound) }
        if let end = checkpoint.end {
            // A leader reports a partition until its markers are committed.
            mirroringState = reported == nil ? .promoted : .promoting
            problem = checkpoint.halt
            committedOffset = end.offset
            verifiedOffset = end.offset
            sourceEndOffset = end.sourceEndOffset
            transactions = end.openTransactions.map { .init($0) }
        } else if topic.isPromoted {
            mirroringState = .promoting
        } else if let halt = checkpoint.halt {
            mirroringState = .halted
            problem = halt
        } else if mirrorState == MirrorSettings.State.paused.rawValue {
            mirroringState = .paused
            problem = nil
        }
    }
}

extension ManageMirrorsResponse.UnfinishedTransaction {
    init(_ transaction: MirrorEnd.Transaction) {
        self.init(
            producerId: transaction.producerID, producerEpoch: transaction.producerEpoch,
            firstOffset: transaction.firstOffset)
    }
}
