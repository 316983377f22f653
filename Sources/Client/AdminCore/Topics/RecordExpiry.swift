import MartletClocks
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText
import MartletTextFormats

/// Says whether records are expired when they are written, as those of a backfill with their own timestamps can be.
package struct RecordExpiry {
    /// Younger records are not worth a request for the topic's settings.
    private static let leastAgeMs: Int64 = 60_000
    /// Kafka's and Martlet's default of `retention.ms`.
    private static let usualRetentionMs: Int64 = 604_800_000
    /// A lower timestamp is before March 1973, and probably counts seconds.
    private static let firstPlausibleTimestamp: Int64 = 100_000_000_000

    private let topic: String
    /// nil if the topic deletes nothing by age.
    private let retentionMs: Int64?
    /// False if the settings could not be read, so that the default stands for them.
    private let isKnown: Bool

    package static func mayConcern(timestamp: Int64, now: WallTime) -> Bool {
        timestamp >= 0 && now.ageMs(of: timestamp) > leastAgeMs
    }

    /// Returns nil if retention keeps a record with this timestamp for now.
    package func warning(timestamp: Int64, now: WallTime) -> String? {
        guard let retentionMs, timestamp >= 0, now.ageMs(of: timestamp) > retentionMs else { return nil }
        let record = "a record of \(Instant.text(timestamp))"
        let finding =
            isKnown
            ? "\(record) is older than the retention of \(topic) (retention.ms=\(retentionMs))"
            : "\(record) may be older than the retention of \(topic), whose settings cannot be read"
        let advice =
            timestamp < Self.firstPlausibleTimestamp
            ? "Timestamps are in milliseconds, not in seconds."
            : "To keep them, raise the topic's retention.ms, and write them again if they are gone."
        return "\(finding): expired records can be deleted at any moment. \(advice)"
    }

    fileprivate init(of topic: String, settings: [DescribedSetting]?) {
        self.topic = topic
        isKnown = settings != nil
        guard let settings else {
            retentionMs = Self.usualRetentionMs
            return
        }
        // A queue's topic keeps a job until it is finished, however old it is.
        let isQueue = settings.contains { $0.name == NewQueue.topicGroupSetting && $0.value?.isEmpty == false }
        retentionMs = isQueue ? nil : RetentionLimits(settings, for: nil)?.milliseconds
    }
}

extension SettingsAdmin {
    package func describeExpiry(of topic: String, completion: @escaping (RecordExpiry) -> Void) {
        describe(of: [.topic(topic)], names: RetentionLimits.settingNames) { results in
            completion(RecordExpiry(of: topic, settings: try? results.first?.get()))
        }
    }
}
