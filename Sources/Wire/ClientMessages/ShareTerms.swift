import MartletBytes

/// What a member of a share group says about a record (KIP-932, KIP-1222).
public enum AcknowledgeType: Int8, Sendable {
    /// There is no record at the offset.
    case gap
    case accept
    /// It is delivered again, up to the group's limit.
    case release
    /// It is not delivered again.
    case reject
    /// Its lock starts anew.
    case renew
}

/// The headers of a dead letter (KIP-1191). Their values are text.
public enum DeadLetterHeader: String, CaseIterable, Sendable {
    case topic = "__dlq.errors.topic"
    case partition = "__dlq.errors.partition"
    case offset = "__dlq.errors.offset"
    case group = "__dlq.errors.group"
    case deliveryCount = "__dlq.errors.delivery.count"
    case message = "__dlq.errors.message"
    /// Martlet's own, on a letter without a copy: in another topic of the same name the offset would mean another record.
    case topicID = "__martlet.dlq.topic.id"
    /// Martlet's own, on a letter with a copy: `TOPIC_ID/TIMESTAMP` of the original. It tells jobs with equal content apart.
    case copyOf = "__martlet.dlq.copy.of"
    /// Martlet's own: when the group began in the partition, or was last reset there, in milliseconds since 1970.
    case originTimestamp = "__martlet.dlq.group.since"

    public init?(key: some Collection<UInt8>) { self.init(rawValue: String(decoding: key, as: UTF8.self)) }
}

/// Whether a setting of a group concerns only share groups. A name with such a setting is reserved for a share group.
public func isShareGroupSetting(_ name: String) -> Bool {
    ["share.", "martlet.share.", "errors.deadletterqueue."].contains { name.hasPrefix($0) }
}

/// Martlet's own: what a leader's claim of a share group's state creates, if that is missing. Each case includes those before it.
public enum ShareClaimCreation: Comparable, Sendable {
    /// For anything but a fetch. A late acknowledgement must not bring a deleted position back.
    case nothing
    case position
    /// For a worker without a session. It sends no heartbeat, which would have created the group.
    case group
}

/// The group whose offsets say which dead letters of a share group have been sent back.
public func redriveProgressGroup(of shareGroup: String) -> String { "\(shareGroup).redrive" }

/// The same for a group that may use its built-in topic. That topic's progress is named after it, and has its permissions.
public func redriveProgressGroup(of shareGroup: String, in deadLetterTopic: String) -> String {
    redriveProgressGroup(of: BuiltInLetterTopic.matches(deadLetterTopic) ? deadLetterTopic : shareGroup)
}

/// Returns the built-in dead-letter topic whose progress a group has; nil for any other group.
public func builtInLetterTopic(trackedBy group: String) -> String? {
    guard BuiltInLetterTopic.matches(group) else { return nil }
    let suffix = redriveProgressGroup(of: "")
    return group.hasSuffix(suffix) ? String(group.dropLast(suffix.count)) : nil
}

/// Returns the topic for a share group's dead letters; nil if the group drops them.
///
/// - Parameter setting: the group's own `errors.deadletterqueue.topic.name`; nil if it has none.
public func findDeadLetterTopic(of shareGroup: String, setting: String?) -> String? {
    guard let setting else { return BuiltInLetterTopic.name(of: shareGroup) }
    return setting.isEmpty ? nil : setting
}

/// Martlet's own: what an operator does with a dead record. It takes the place of an `AcknowledgeType` in a request
/// without a session. Kafka and earlier builds refuse these numbers.
public enum DeadRecordAction: Int8, Sendable {
    /// The group gets the record again, with no delivery counted. One that blocks its key keeps its place in the key.
    case redeliver = 100
    /// The record, which has to block its key, is finished.
    case skip = 101
    /// A redelivery that is refused unless the record blocks its key.
    case unblock = 102

    /// How many records of a partition one request may name.
    public static let maximumRecords = 1_000
}

/// The longest delay that a worker may give a release, in milliseconds. Only Martlet knows such releases.
public let maximumReleaseDelayMs: Int32 = 24 * 3_600_000

/// Martlet's own: a worker's words for why a job has failed. They become the message of its dead letter.
public enum FailureReason {
    /// The size of the longest reason, in bytes of UTF-8.
    public static let maximumBytes = 256

    /// Returns as many whole Unicode scalars from the start of the text as fit into `maximumBytes`.
    public static func shortened(_ text: String) -> String {
        var kept = String.UnicodeScalarView()
        var size = 0
        for scalar in text.unicodeScalars {
            size += UTF8.width(scalar)
            guard size <= maximumBytes else { break }
            kept.append(scalar)
        }
        return String(kept)
    }
}

/// Martlet's own: the state of the record for which the other records of its key wait.
public enum BlockedKeyReason: Int8, Sendable {
    case dead
    case pendingDeadLetter
    case retrying
    case scheduled
}

/// Martlet's own header, by which a record names the time before which a share group does not get it.
public enum DeliverAtHeader {
    public static let name = "martlet-deliver-at"
    /// Why a record is not delivered again in place.
    public static let notDueMessage = "The record is not due, by its header \(name) or by the group's fixed delay."

    /// Returns the header's value for a time in milliseconds since 1970: its decimal digits.
    public static func value(for time: Int64) -> [UInt8] { Array(String(max(time, 0)).utf8) }

    /// Returns when a record is due: at the end of its group's fixed delay or at its header's time, whichever is later.
    /// Times are in milliseconds since 1970.
    ///
    /// - Parameters:
    ///   - fixedDelayMs: counts from `timestamp` on. It does not apply to a record without one.
    ///   - requested: the header's time; nil if there is none, or the group ignores it.
    /// - Returns: nil if neither applies.
    public static func dueTime(timestamp: Int64?, fixedDelayMs: Int64, requested: Int64?) -> Int64? {
        guard fixedDelayMs > 0, let timestamp else { return requested }
        let fixedEnd = min(timestamp, Int64.max - fixedDelayMs) + fixedDelayMs
        return max(fixedEnd, requested ?? fixedEnd)
    }

    /// Returns nil unless the value consists of 1 to 18 decimal digits.
    public static func time(in value: some Collection<UInt8>) -> Int64? {
        guard (1...18).contains(value.count) else { return nil }
        var time: Int64 = 0
        for byte in value {
            let digit = byte &- UInt8(ascii: "0")
            guard digit < 10 else { return nil }
            time = 10 * time + Int64(digit)
        }
        return time
    }
}

/// How strictly a ShareFetch keeps to its MaxRecords.
public enum ShareAcquireMode: Int8, Sendable {
    /// The last batch is acquired whole, even if that exceeds MaxRecords.
    case batchOptimized = 0
    case recordLimit = 1
}
