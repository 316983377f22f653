import MartletBytes
import MartletClocks
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletPlainText
import MartletTextFormats

extension RetentionLimits {
    static let settingNames = ["cleanup.policy", "retention.ms", "retention.bytes", NewQueue.topicGroupSetting]

    /// Returns nil if the topic deletes no old records, or waits for the group without a limit.
    ///
    /// - Parameter longestWaitMs: the age at which a rule for topics ends that wait.
    init?(_ settings: [DescribedSetting], for group: String?, longestWaitMs: Int64? = nil) {
        func value(of name: String) -> String { settings.first { $0.name == name }?.value?.trimmed ?? "" }
        func limit(_ name: String) -> Int64? { Int64(value(of: name)).flatMap { $0 < 0 ? nil : $0 } }
        let policies = value(of: "cleanup.policy").split(separator: ",").map { String($0).trimmed }
        guard policies.contains("delete") else { return nil }
        self.init(
            retentionMs: limit("retention.ms"), retentionBytes: limit("retention.bytes"),
            waitsForGroup: value(of: NewQueue.topicGroupSetting) == group, longestWaitMs: longestWaitMs)
    }

    /// Returns a warning if the unfinished records have used half of a limit or more.
    ///
    /// - Parameters:
    ///   - ageMs: of the oldest unfinished record.
    ///   - unfinishedBytes: of the log from that record on.
    func warning(ageMs: Int64?, unfinishedBytes: Int64?) -> String? {
        if let milliseconds, let ageMs, ageMs >= milliseconds / 2 {
            let when = ageMs < milliseconds ? "in \(Waiting.text(milliseconds - ageMs))" : "at any moment"
            return "the oldest unfinished job is \(Waiting.text(ageMs)) old, and retention.ms may delete it \(when)"
        }
        if let bytes, let unfinishedBytes, unfinishedBytes >= bytes / 2 {
            return "the unfinished jobs take about \(byteCountText(unfinishedBytes)), "
                + "and retention.bytes deletes the oldest beyond \(byteCountText(bytes))"
        }
        return nil
    }
}

extension GroupAdmin {
    /// Sets the `retentionWarning` of each partition that needs one. It leaves out what the user may not see.
    package func addRetentionWarnings(
        to shares: [TopicPartition: ShareProgress], of group: String,
        completion: @escaping ([TopicPartition: ShareProgress]) -> Void
    ) {
        let unfinished = shares.filter(\.value.hasUnfinishedRecords)
        readRetentionLimits(of: unfinished, for: group) { limits in
            let starts = unfinished.filter { limits[$0.key.topic]?.milliseconds != nil }.mapValues(\.start)
            recordTimes(at: starts) { times in
                readSizes(of: limits.filter { $0.value.bytes != nil }.keys.sorted()) { topics in
                    let now = client.loop.wallTime
                    var shares = shares
                    for (partition, progress) in unfinished {
                        let extent = topics.first { $0.name == partition.topic }?.partitions[partition.partition]
                        shares[partition]?.retentionWarning = limits[partition.topic]?.warning(
                            ageMs: times.timestamps[partition].map { now.ageMs(of: $0) },
                            unfinishedBytes: extent?.estimateBytes(from: progress.start))
                    }
                    completion(shares)
                }
            }
        }
    }

    private func readRetentionLimits(
        of shares: [TopicPartition: ShareProgress], for group: String,
        completion: @escaping ([String: RetentionLimits]) -> Void
    ) {
        let topics = Set(shares.keys.map(\.topic)).sorted()
        var longestWaitsMs: [String: Int64] = [:]
        for (partition, progress) in shares { longestWaitsMs[partition.topic] = progress.details?.longestWaitMs }
        guard !topics.isEmpty else { return completion([:]) }
        let owners = topics.map(SettingsOwner.topic)
        client.admin.settings.describe(of: owners, names: RetentionLimits.settingNames) { results in
            var limits: [String: RetentionLimits] = [:]
            for (topic, result) in zip(topics, results) {
                guard case .success(let settings) = result else { continue }
                limits[topic] = RetentionLimits(settings, for: group, longestWaitMs: longestWaitsMs[topic])
            }
            completion(limits)
        }
    }

    private func readSizes(of topics: [String], completion: @escaping ([TopicSummary]) -> Void) {
        guard !topics.isEmpty else { return completion([]) }
        client.admin.topics.list(topics, withPartitions: true) { completion((try? $0.get().items) ?? []) }
    }
}

extension TopicSummary.Extent {
    /// The size of the log from an offset on, if all records had the same size; nil if the log's size is not known.
    fileprivate func estimateBytes(from offset: Int64) -> Int64? {
        guard let size, records > 0 else { return nil }
        let fraction = Double(skipped.recordCount(from: max(offset, start), to: end)) / Double(records)
        return Int64(clampingRounded: fraction * Double(max(size, remoteSize ?? 0)))
    }
}
