import MartletAdminCore
import MartletBytes
import MartletTextFormats

/// Some dead letters of a share group: how many have each reason, and the newest of them. Its size is bounded.
package struct DeadLetterSummary {
    package struct Letter {
        /// Where the letter is.
        package let place: RecordRange
        /// Where its record was.
        package let original: RecordRange
        /// When the record died, in milliseconds since 1970.
        package let timestamp: Int64
        package let message: String
        /// How often the record was delivered; nil if the letter does not say.
        package let attempts: Int?
        /// Whether a redrive has sent it back.
        package let isRetried: Bool
        /// The first bytes of the copy's key and value.
        package let key: String?
        let value: String?

        fileprivate func isNewer(than other: Letter) -> Bool {
            if timestamp != other.timestamp { return timestamp > other.timestamp }
            return place.offsets.lowerBound > other.place.offsets.lowerBound
        }
    }

    package struct ReasonCount {
        package let reason: DeadLetterReason
        package fileprivate(set) var count = 0
        /// How many of them a redrive has sent back.
        package fileprivate(set) var retried = 0
        /// The time of the newest, in milliseconds since 1970.
        package fileprivate(set) var lastTimestamp = Int64.min
    }

    private static let maximumReasons = 1_000

    /// The letters whose reasons found no room among the others.
    package private(set) var ungroupedCount = 0
    private let letterLimit: Int
    private var counts: [DeadLetterReason: ReasonCount] = [:]
    /// At least the `letterLimit` newest letters, in no order.
    private var candidates: [Letter] = []

    init(letterLimit: Int) { self.letterLimit = letterLimit }

    /// The reasons with the most letters that wait for a retry come first.
    package var reasons: [ReasonCount] {
        counts.values.sorted { left, right in
            let leftWaiting = left.count - left.retried
            let rightWaiting = right.count - right.retried
            return leftWaiting != rightWaiting ? leftWaiting > rightWaiting : left.reason.text < right.reason.text
        }
    }

    /// The newest come first.
    package var letters: [Letter] { Array(candidates.sorted { $0.isNewer(than: $1) }.prefix(letterLimit)) }

    mutating func count(_ reason: DeadLetterReason, timestamp: Int64, isRetried: Bool) {
        guard counts.count < Self.maximumReasons || counts[reason] != nil else {
            ungroupedCount += 1
            return
        }
        var entry = counts[reason] ?? ReasonCount(reason: reason)
        entry.count += 1
        if isRetried { entry.retried += 1 }
        entry.lastTimestamp = max(entry.lastTimestamp, timestamp)
        counts[reason] = entry
    }

    mutating func list(_ letter: Letter) {
        candidates.append(letter)
        if candidates.count > 2 * letterLimit { candidates = letters }
    }
}

extension DeadLetterSummary: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "reasons": .array(reasons.map(\.json)),
            "ungrouped": .integer(ungroupedCount),
            "letters": .array(letters.map(\.json)),
        ])
    }
}

extension DeadLetterSummary.ReasonCount: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "reason": .string(reason.text),
            "count": .integer(count),
            "retried": .integer(retried),
            "lastTimestamp": .integer(lastTimestamp),
        ])
    }
}

extension DeadLetterSummary.Letter: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "letter": position(of: place),
            "original": position(of: original),
            "timestamp": .integer(timestamp),
            "message": .string(message),
            "attempts": .nullable(attempts),
            "retried": .bool(isRetried),
            "key": .nullable(key),
            "value": .nullable(value),
        ])
    }

    private func position(of record: RecordRange) -> JSON {
        JSON(members: [
            "topic": .string(record.partition.topic),
            "partition": .integer(record.partition.partition),
            "offset": .integer(record.offsets.lowerBound),
        ])
    }
}
