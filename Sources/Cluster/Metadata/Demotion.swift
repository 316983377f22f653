public import MartletBytes
public import MartletClocks

/// What shows that a broker is sick although it runs. The numbers are stored, and sent in responses.
public enum Symptom: Int8, Sendable, CaseIterable {
    /// The broker does not respond to another one.
    case unresponsive = 1
    /// One of its shards does not end a tick, as in a write to a frozen file system.
    case stalledShard = 2
    /// A sync in one of its log directories does not end.
    case stalledDisk = 3
    /// The syncs in one of its log directories take long.
    case slowDisk = 4

    /// The name in metrics, in the log and in JSON.
    public var name: String {
        switch self {
        case .unresponsive: "unresponsive"
        case .stalledShard: "stalled_shard"
        case .stalledDisk: "stalled_disk"
        case .slowDisk: "slow_disk"
        }
    }

    /// A phrase for people, such as "syncs that take 203 ms".
    public func description(measuring measurement: Interval) -> String {
        let time = "\(measurement.milliseconds) ms"
        return switch self {
        case .unresponsive: "a silence of \(time)"
        case .stalledShard: "a shard that is blocked for \(time)"
        case .stalledDisk: "a sync that hangs for \(time)"
        case .slowDisk: "syncs that take \(time)"
        }
    }
}

/// A demoted broker leads no partition that another in-sync replica can lead. It is in sync only where the partition would
/// otherwise have fewer in-sync replicas than `Demotion.floor`. It goes on replicating. See docs/operate/DEMOTION.md.
public struct Demotion: Sendable, Equatable {
    /// Why the other brokers have demoted a broker.
    public struct Evidence: Sendable, Equatable {
        public var symptom: Symptom
        /// How long the symptom had lasted, or how long a sync took.
        public var measurement: Interval
        /// The brokers that have seen the symptom.
        public var witnesses: [NodeID]
        /// How long the broker has to be free of symptoms before its demotion ends.
        public var wait: Interval

        public init(symptom: Symptom, measurement: Interval, witnesses: [NodeID], wait: Interval) {
            self.symptom = symptom
            self.measurement = measurement
            self.witnesses = witnesses
            self.wait = wait
        }
    }

    /// When it began.
    public var time: WallTime
    /// nil if an operator has demoted the broker. Then only an operator ends the demotion.
    public var evidence: Evidence?

    public init(time: WallTime, evidence: Evidence?) {
        self.time = time
        self.evidence = evidence
    }

    public var isAutomatic: Bool { evidence != nil }

    /// A phrase for people, such as "for syncs that take 203 ms".
    public var reason: String {
        guard let evidence else { return "by an operator" }
        return "for \(evidence.symptom.description(measuring: evidence.measurement))"
    }

    /// The fewest in-sync replicas that a demotion leaves to a partition with this `min.insync.replicas`.
    public static func floor(minimumInSyncReplicas: Int) -> Int { max(2, minimumInSyncReplicas) }
}

/// A broker is demoted, or its demotion ends if `demotion` is nil.
public struct DemotionRecord: Sendable, Equatable {
    public var brokerId: NodeID
    public var demotion: Demotion?

    public init(brokerId: NodeID, demotion: Demotion?) {
        self.brokerId = brokerId
        self.demotion = demotion
    }
}

extension [NodeID: BrokerImage] {
    /// Those of the candidates that are not demoted, in the same order. If all are demoted, it returns all.
    public func avoidingDemoted(_ candidates: [NodeID]) -> [NodeID] {
        let preferred = candidates.filter { self[$0]?.demotion == nil }
        return preferred.isEmpty ? candidates : preferred
    }
}
