public import MartletBytes
public import MartletClocks
public import MartletMetadata

/// A symptom that one broker sees in another.
public struct Accusation: Sendable, Equatable {
    public let broker: NodeID
    /// The registration that has the symptom.
    public let epoch: BrokerEpoch
    public let symptom: Symptom
    public let measurement: Interval

    public init(broker: NodeID, epoch: BrokerEpoch, symptom: Symptom, measurement: Interval) {
        self.broker = broker
        self.epoch = epoch
        self.symptom = symptom
        self.measurement = measurement
    }
}

/// What a broker says of itself and of the others. With several log directories, each time is that of the worst one.
public struct HealthReport: Sendable, Equatable {
    /// The age of the oldest tick of a shard that has not ended.
    public var shardStall: Interval
    /// For how long a disk has had work, and has made no progress.
    public var diskStall: Interval
    /// `ProbeHistory.syncTime`; nil if there were none lately.
    public var syncTime: Interval?
    /// What the directory with that time has lately stored.
    public var bytesPerSecond: Int
    public var accusations: [Accusation]
    /// The broker's wall clock; nil for a version that does not tell it.
    public var time: WallTime?

    public init(
        shardStall: Interval = .zero, diskStall: Interval = .zero, syncTime: Interval? = nil,
        bytesPerSecond: Int = 0, accusations: [Accusation] = []
    ) {
        self.shardStall = shardStall
        self.diskStall = diskStall
        self.syncTime = syncTime
        self.bytesPerSecond = bytesPerSecond
        self.accusations = accusations
    }

    /// Whether the report may be the beginning of an accusation, or has one.
    public var isSuspicious: Bool {
        !accusations.isEmpty || max(shardStall, diskStall, syncTime ?? .zero) >= SymptomDetector.slowLimit
    }
}

/// What a broker knows of another active one at a moment.
public struct PeerObservation: Sendable {
    public let id: NodeID
    public let epoch: BrokerEpoch
    /// For how long a response has been awaited; zero if none is.
    public var silence: Interval
    /// Whether this registration has ever responded.
    public var hasResponded: Bool
    /// nil unless it is recent.
    public var report: HealthReport?

    public init(id: NodeID, epoch: BrokerEpoch, silence: Interval, hasResponded: Bool, report: HealthReport?) {
        self.id = id
        self.epoch = epoch
        self.silence = silence
        self.hasResponded = hasResponded
        self.report = report
    }

    /// Whether it responds without a report, as when this broker lacks the permission to ask for one.
    var withholdsReport: Bool { report == nil && hasResponded && silence < SymptomDetector.stallLimit }
}
