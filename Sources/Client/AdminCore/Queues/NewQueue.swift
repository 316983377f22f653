import MartletKafkaClientCore
import MartletKafkaProtocol

/// A queue to be created: a topic of jobs, the share group of its workers, and a topic for its dead letters.
package struct NewQueue: Sendable {
    /// Finished jobs are deleted only by their age, so a topic without a retention would fill the disks.
    package static let defaultRetentionMs: Int64 = 14 * 86_400_000
    /// Keeps the dead letters' retention, which is twice as long, within 64 bits.
    package static let retentionRangeMs: ClosedRange<Int64> = 1_000...Int64.max / 2

    /// The name of the topic of the jobs.
    package let name: String
    package let group: String
    /// Of the topic of the jobs; nil leaves it to the broker.
    package var partitionCount: Int32?
    /// Of both topics; nil leaves it to the broker.
    package var replicationFactor: Int16?
    /// How long the topic keeps a job, finished or not. It is within `retentionRangeMs`.
    package var retentionMs = defaultRetentionMs
    /// Further settings of the group.
    package var groupSettings: [String: String] = [:]

    /// - Parameter group: nil gives the group the queue's name.
    package init(name: String, group: String?) {
        self.name = name
        self.group = group ?? name
    }

    /// A letter has a copy of its job, so it can be retried after the job's topic has deleted the original.
    package var deadLetterRetentionMs: Int64 { 2 * retentionMs }

    /// Returns the queue's group and topics in the order in which they are created.
    ///
    /// The group's settings come first, so that no worker can meet a job under the brokers' defaults.
    ///
    /// - Throws: INVALID_CONFIG if `groupSettings` has a setting that makes the queue safe.
    func resources(deadLetterTopic: String) throws(ClientError) -> [QueueResource] {
        let safeguards = [
            "share.auto.offset.reset": "earliest",
            "errors.deadletterqueue.topic.name": deadLetterTopic,
            "errors.deadletterqueue.copy.record.enable": "true",
        ]
        if let name = groupSettings.keys.sorted().first(where: { safeguards[$0] != nil }) {
            throw ClientError(.broker(.invalidConfig), "a queue sets \(name) itself")
        }
        var ofGroup = groupSettings.merging(safeguards) { _, safeguard in safeguard }
        // Without a backoff, a job would use up all its attempts within milliseconds of an outage.
        ofGroup.merge(["martlet.share.retry.backoff.ms": "1000"]) { given, _ in given }

        var ofLetters = Self.topicSettings(retentionMs: deadLetterRetentionMs)
        ofLetters["errors.deadletterqueue.group.enable"] = "true"
        return [
            QueueResource(kind: .group, name: group, settings: ofGroup),
            QueueResource(
                kind: .deadLetterTopic, name: deadLetterTopic, settings: ofLetters, replicationFactor: replicationFactor
            ),
            QueueResource(
                kind: .topic, name: name, settings: Self.topicSettings(retentionMs: retentionMs),
                partitionCount: partitionCount, replicationFactor: replicationFactor),
        ]
    }

    /// Overrides the brokers' defaults for compaction and for a size limit, which would delete jobs of any age.
    private static func topicSettings(retentionMs: Int64) -> [String: String] {
        ["cleanup.policy": "delete", "retention.ms": "\(retentionMs)", "retention.bytes": "-1"]
    }
}
