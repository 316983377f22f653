import MartletConfiguration
import TextFormats

/// The settings of one share group that concern deliveries. Times are in milliseconds.
public struct ShareRules: Sendable {
    public var lockDuration: Int64 = 30_000
    public var deliveryLimit: Int64 = 5
    public var maximumLocks: Int64 = 2_000
    public var start = OffsetResetPolicy.latest
    public var readsCommitted = false
    public var allowsRenewal = true
    public var sharesLocksFairly = true
    public var retryBackoff: Int64 = 0
    public var maximumRetryBackoff: Int64 = 300_000
    /// nil if records are given up without a dead letter.
    public var deadLetterTopic: String?
    public var copiesRecords = false

    /// The defaults.
    public init() {}

    /// - Parameter text: the value of a group's key; nil if it is not set.
    public func overridden(by text: (String) -> String?) -> ShareRules {
        var rules = self
        func read<Value>(_ name: String, _ value: inout Value, _ parse: (String) -> Value?) {
            value = text(name).flatMap { parse($0.trimmed) } ?? value
        }
        let (number, flag) = ({ (text: String) in Int64(text) }, { (text: String) in Bool(text.lowercased()) })
        read("share.record.lock.duration.ms", &rules.lockDuration, number)
        read("share.delivery.count.limit", &rules.deliveryLimit, number)
        read("share.partition.max.record.locks", &rules.maximumLocks, number)
        read("share.auto.offset.reset", &rules.start, OffsetResetPolicy.init)
        read("share.isolation.level", &rules.readsCommitted) { $0 == "read_committed" }
        read("share.renew.acknowledge.enable", &rules.allowsRenewal, flag)
        read("martlet.share.fair.locks.enable", &rules.sharesLocksFairly, flag)
        read("martlet.share.retry.backoff.ms", &rules.retryBackoff, number)
        read("martlet.share.retry.backoff.max.ms", &rules.maximumRetryBackoff, number)
        read("errors.deadletterqueue.topic.name", &rules.deadLetterTopic) { $0.isEmpty ? nil : $0 }
        read("errors.deadletterqueue.copy.record.enable", &rules.copiesRecords, flag)
        return rules
    }

    /// It doubles with each delivery, and is never shorter than the first.
    func pause(afterDeliveries count: Int16) -> Int64 {
        min(retryBackoff << min(max(count - 1, 0), 30), max(maximumRetryBackoff, retryBackoff))
    }

    /// How many records of a range go out together near the delivery limit, so that one bad record does not take others with it;
    /// nil before that. The numbers are those of Kafka 4.3.1.
    func shrunkPortion(of range: InFlightRange) -> Int64? {
        let (deliveries, threshold) = (Int64(range.deliveries), (deliveryLimit + 1) / 2)
        guard deliveryLimit > 2, deliveries >= threshold else { return nil }
        return deliveries >= deliveryLimit - 1 ? 1 : max(range.firstPortion >> (deliveries - threshold + 1), 1)
    }
}
