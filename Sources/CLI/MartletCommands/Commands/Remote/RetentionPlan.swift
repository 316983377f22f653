import MartletAdminCore
import MartletClocks
import MartletConfiguration
import MartletPlainText
import MartletRemoteStorage
import MartletTextFormats

/// The part of a restore's plan that says what the new cluster keeps, and what it deletes.
struct RetentionPlan {
    private(set) var settings: RestoredRetention
    private var expiring: [ExpiredRecords] = []
    /// What would expire without `--keep-expired`.
    private var kept: [ExpiredRecords] = []
    private let pointTime: Int64
    private let now: WallTime

    /// Both times are milliseconds since 1970.
    init(_ settings: RestoredRetention, expired: [ExpiredRecords], keepsExpired: Bool, pointTime: Int64, now: WallTime)
    {
        self.settings = settings
        self.pointTime = pointTime
        self.now = now
        if keepsExpired {
            kept = expired
            self.settings.keep(expired, pointAgeMs: now.ageMs(of: pointTime))
        } else {
            expiring = expired
        }
    }

    var sections: [(title: String, items: [String])] {
        [
            ("These topics get settings of their own, so that they keep their records", addedSettings),
            (
                "The point lacks the old brokers' defaults for these topics. They may grow until you change those settings",
                settings.topics.filter(\.hasUnknownDefaults).map(\.name)
            ),
            ("Retention will delete these expired records, unless you add --keep-expired", expiring.map(\.text)),
            ("These expired records stay, because the retention of their topics is turned off", kept.map(\.text)),
        ]
    }

    var offsetsText: String {
        guard let idleSince = offsetsIdleSince else {
            let key = BrokerSetting.offsetsMinRetentionMinutes.name
            return "The offsets of groups stay until you unset \(key) for all brokers."
        }
        guard idleSince < pointTime else {
            return "The offsets of all groups without members may expire at once, unless you add --keep-expired."
        }
        return "Groups keep their offsets if they were in use after \(Instant.text(idleSince))."
    }

    var json: JSON {
        let topics = settings.topics.map { topic -> JSON in
            let added = topic.addedSettings.sorted { $0.key < $1.key }.map { JSON.Member($0.key, .string($0.value)) }
            return JSON(members: [
                "topic": .string(topic.name), "addedSettings": .object(added),
                "hasUnknownDefaults": .bool(topic.hasUnknownDefaults),
            ])
        }
        return JSON(members: [
            "topics": .array(topics), "expiring": .array(expiring.map(\.json)), "kept": .array(kept.map(\.json)),
            "offsetsMayExpireBefore": .nullable(offsetsIdleSince),
        ])
    }

    /// A group that was last in use before this time may lose its offsets; nil if none does.
    private var offsetsIdleSince: Int64? { settings.offsetsMinutes.map { max(now.timestamp - $0 * 60_000, 0) } }

    /// One line for all topics that get the same settings.
    private var addedSettings: [String] {
        let changed = settings.topics.filter { !$0.addedSettings.isEmpty }
        return Dictionary(grouping: changed, by: \.addedSettings).map { added, topics in
            let assignments = added.map { "\($0.key)=\($0.value)" }.sorted()
            return "\(named(topics.map(\.name))): \(assignments.joined(separator: " "))"
        }.sorted()
    }
}

extension ExpiredRecords {
    fileprivate var text: String {
        let part = size < totalSize ? "up to \(byteCountText(size)) of" : "all"
        let limits = exceededLimits.map { "\($0.key)=\($0.value)" }.sorted().joined(separator: " and ")
        return "\(topic): \(part) \(byteCountText(totalSize)), by \(limits)"
    }

    fileprivate var json: JSON {
        JSON(members: [
            "topic": .string(topic), "bytes": .integer(size), "totalBytes": .integer(totalSize),
            "exceededLimits": .array(exceededLimits.keys.sorted().map(JSON.string)),
        ])
    }
}
