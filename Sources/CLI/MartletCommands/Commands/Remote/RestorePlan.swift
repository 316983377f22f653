import MartletBytes
import MartletClocks
import MartletCollections
import MartletConfiguration
import MartletMetadata
import MartletPlainText
import MartletRemoteStorage

/// What a restore brings back, and what it does not.
struct RestorePlan {
    /// The most topics that the text names.
    private static let namedTopics = 20

    let choice: ClusterRestore.Choice
    let losses: [TopicIDPartition: PartitionLoss]
    let target: RestoreTarget
    let retention: RetentionPlan
    let now: WallTime

    private var point: RestorePoint { choice.point }
    private var image: ClusterImage { point.image }
    private var ageMs: Int64 { now.ageMs(of: point.name.time) }
    private var topics: [TopicImage] { image.topics.all.sorted { $0.name < $1.name } }

    /// Without the internal topics.
    var topicNames: [String] { topics.map(\.name).filter { !TopicName.isAlwaysBackedUp($0) } }

    var text: String {
        let names = topicNames
        let shownNames = names.prefix(Self.namedTopics) + (names.count > Self.namedTopics ? ["…"] : [])
        let contents = [
            counted(names.count, "topic"),
            "\(byteCountText(image.remote.size)) of records", counted(image.accounts.users.count, "user"),
            counted(image.acls.count, "ACL"),
        ]
        var lines = [
            "point     \(point.name)",
            "time      \(Instant.text(point.name.time)), \(Waiting.text(ageMs)) ago",
            "cluster   \(point.clusterID)",
            "contents  \(contents.joined(separator: ", "))",
            "topics    \(names.isEmpty ? "none" : shownNames.joined(separator: ", "))",
            "brokers   \(target.brokers.map(\.description).joined(separator: ", "))",
            "",
        ]
        func add(_ title: String, _ items: [String]) {
            if !items.isEmpty { lines += ["\(title):"] + items.map { "  \($0)" } }
        }
        add(
            "These newer points are damaged, and need --allow-damage",
            choice.damagedPoints.map { "\($0.name): \($0.problem)" })
        add("These records are lost, and are skipped", lostRecords)
        add("These transactions are aborted, because their markers may be among them", abortedTransactions)
        add(
            "The lost records of these compacted topics may include tombstones, so deleted keys and old values may be back",
            damagedTopics.filter(isCompacted))
        if damagedTopics.contains(TopicName.transactionState) {
            lines.append("Each transaction without a marker is aborted, even if other partitions have committed it.")
        }
        if !point.name.isComplete {
            lines.append(
                "THIS POINT IS PARTIAL. Transactions may be incomplete, and groups may be ahead of their topics.")
        }
        add("These partitions lack records", incompletePartitions)
        add(
            "These topics were not backed up, and come back empty",
            topics.filter { !image.isBackedUp($0.id) }.map(\.name))
        add(
            "These of their partitions had no leader, so their ends are not known. Reset the groups that read them",
            partitionsWithoutEnd)
        for (title, items) in retention.sections { add(title, items) }
        add("These topics get fewer replicas", topicsWithFewerReplicas)
        add("These topics keep their one replica. 'martlet cluster move' adds more", unreplicatedTopics)
        add(
            "These mirrors are paused, and need their passwords and certificates again",
            image.mirrors.settings.keys.sorted())
        add("These settings of single brokers do not come back", brokerSettings)
        lines.append(retention.offsetsText)
        lines.append("New records and schemas skip the offsets and ids that may have been given out since that time.")
        lines.append("Permissions and passwords that were revoked since that time are valid again.")
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    private var sortedLosses: [(name: String, loss: PartitionLoss)] {
        losses.map { (name: image.topics.name(of: $0.key), loss: $0.value) }.sorted { $0.name < $1.name }
    }

    private var lostRecords: [String] {
        sortedLosses.flatMap { name, loss in
            loss.ranges.map { "\(name), offsets \($0.offsets.lowerBound) to \($0.offsets.upperBound - 1): \($0.error)" }
        }
    }

    private var abortedTransactions: [String] {
        sortedLosses.flatMap { name, loss in
            loss.abortedTransactions.map { "\(name), the one that begins at offset \($0)" }
        }
    }

    private var damagedTopics: [String] { Set(losses.keys.compactMap { image.topics[$0.topicID]?.name }).sorted() }

    private func isCompacted(_ name: String) -> Bool {
        let topic = retention.settings.topics.first { $0.name == name }
        return TopicName.isAlwaysBackedUp(name) || topic?.mayBeCompacted == true
    }

    private var incompletePartitions: [String] {
        point.shortfalls.filter { image.isBackedUp($0.partition.topicID) }.compactMap { shortfall in
            let name = image.topics.name(of: shortfall.partition)
            let uploadedEnd = image.remote[shortfall.partition].offsets.upperBound
            guard let end = shortfall.endOffset else { return "\(name), perhaps from offset \(uploadedEnd) on" }
            return end > uploadedEnd ? "\(name), offsets \(uploadedEnd) to \(end - 1)" : nil
        }
    }

    private var partitionsWithoutEnd: [String] {
        let unknown = point.shortfalls.filter { $0.endOffset == nil && !image.isBackedUp($0.partition.topicID) }
        return unknown.map { image.topics.name(of: $0.partition) }
    }

    private var topicsWithFewerReplicas: [String] {
        let count = topics.count { topic in
            topic.partitions.contains { $0.replicas.count - $0.addingReplicas.count > target.brokers.count }
        }
        return count > 0
            ? ["\(counted(count, "topic")) with more than \(counted(target.brokers.count, "replica"))"] : []
    }

    private var unreplicatedTopics: [String] {
        guard target.brokers.count > 1 else { return [] }
        return topics.filter { topic in topic.partitions.contains { $0.replicas.count == 1 } }.map(\.name)
    }

    private var brokerSettings: [String] {
        let resources = image.configuredResources.filter {
            $0.kind == .broker && $0 != .allBrokers && !$0.isOfRetention
        }
        return resources.flatMap { resource in
            image.configuration(of: resource).keys.map { "\($0) of broker \(resource.name)" }
        }.sorted()
    }
}
