import MartletBugInjection
import MartletBytes
public import MartletClocks
import MartletMetadata

/// Finds the symptoms of other brokers, by comparing them with this one.
///
/// Each symptom needs a measurement that is above a limit, and also several times this broker's own. So nobody is accused
/// when all disks are slow, when all shards apply a huge change of the metadata, or when this broker was paused itself.
///
/// A stall of this broker's disk excuses every kind of stall. Otherwise:
///
/// 1. The storage that all brokers share stalls for a second.
/// 2. One broker happens to create a file, which blocks its shard. The shards of the others have nothing to write.
/// 3. They find it silent, and demote it.
public struct SymptomDetector: Sendable {
    /// What this broker measures of itself at a moment.
    public struct OwnMeasurements: Sendable {
        /// The longest that one of its threads is held up: a shard in a tick, or the control plane before a timer.
        public var threadDelay: Interval
        /// For how long one of its disks has made no progress; nil unless a recent probe of each has ended.
        public var diskStall: Interval?
        /// The longest of the last probes of its disks, including those that have not ended.
        public var longestProbe: Interval
        /// `ProbeHistory.median` of its slowest disk; nil if there were no probes lately.
        public var syncTime: Interval?
        /// The highest figures among its disks.
        public var load: DiskLoad

        public init(
            threadDelay: Interval, diskStall: Interval?, longestProbe: Interval, syncTime: Interval?, load: DiskLoad
        ) {
            self.threadDelay = threadDelay
            self.diskStall = diskStall
            self.longestProbe = longestProbe
            self.syncTime = syncTime
            self.load = load
        }
    }

    /// A response, a tick or a sync that takes this long is a symptom.
    static let stallLimit = Interval.milliseconds(750)
    /// The first response may take this long. It needs a lookup of the name, which takes 5 s if a name server is down.
    static let firstResponseLimit = Interval.seconds(10)
    /// Syncs that take this long are a symptom if that lasts for `slowPeriod`.
    static let slowLimit = Interval.milliseconds(100)
    static let slowPeriod = Interval.seconds(2)
    /// How many times worse than this broker another one has to be.
    private static let factor: Int64 = 5
    /// For how long a stall of this broker's threads or disks excuses those of others.
    private static let memory = Interval.seconds(2)

    private var ownStalls: [(time: MonotonicTime, stall: Interval)] = []
    /// Since when the syncs of each broker have been slow without a break.
    private var slowSince: [NodeID: MonotonicTime] = [:]

    public init() {}

    /// Returns at most one accusation for each peer.
    public mutating func examine(_ peers: [PeerObservation], own: OwnMeasurements, now: MonotonicTime) -> [Accusation] {
        ownStalls.removeAll { now - $0.time > SymptomDetector.memory }
        // A first probe that has not ended is a stall too, which has to count in the moment after its end.
        ownStalls.append((time: now, stall: max(own.threadDelay, own.diskStall ?? own.longestProbe)))

        let slow = peers.filter { hasSlowSyncs($0, own: own) }
        slowSince = Dictionary(uniqueKeysWithValues: slow.map { ($0.id, slowSince[$0.id] ?? now) })

        // A broker that has not tried its own disks cannot know that they are better.
        guard own.diskStall != nil else { return [] }
        return peers.compactMap { peer in
            guard let (symptom, measurement) = symptom(of: peer, own: own, now: now) else { return nil }
            return Accusation(broker: peer.id, epoch: peer.epoch, symptom: symptom, measurement: measurement)
        }
    }

    private func symptom(
        of peer: PeerObservation, own: OwnMeasurements, now: MonotonicTime
    ) -> (symptom: Symptom, measurement: Interval)? {
        let ownStall = ownStalls.map(\.stall).max() ?? .zero
        let silenceLimit = peer.hasResponded ? SymptomDetector.stallLimit : SymptomDetector.firstResponseLimit
        if standsOut(peer.silence, limit: silenceLimit, own: ownStall) { return (.unresponsive, peer.silence) }
        guard let report = peer.report else { return nil }
        if standsOut(report.shardStall, limit: SymptomDetector.stallLimit, own: ownStall) {
            return (.stalledShard, report.shardStall)
        }
        // One probe does not tell how long the syncs of this broker take.
        guard own.syncTime != nil else { return nil }
        if standsOut(report.diskStall, limit: SymptomDetector.stallLimit, own: max(own.longestProbe, ownStall)) {
            return (.stalledDisk, report.diskStall)
        }
        guard let since = slowSince[peer.id], now - since >= SymptomDetector.slowPeriod, let syncTime = report.syncTime
        else { return nil }
        return (.slowDisk, syncTime)
    }

    private func hasSlowSyncs(_ peer: PeerObservation, own: OwnMeasurements) -> Bool {
        guard let report = peer.report, let syncTime = report.syncTime, let ownSyncTime = own.syncTime else {
            return false
        }
        guard own.load.easilyStores(bytesPerSecond: report.bytesPerSecond) else { return false }
        return standsOut(syncTime, limit: SymptomDetector.slowLimit, own: ownSyncTime)
    }

    private func standsOut(_ measurement: Interval, limit: Interval, own: Interval) -> Bool {
        guard measurement >= limit else { return false }
        return measurement >= own * SymptomDetector.factor || PlantedBug.accusedWithoutComparison.isOn
    }
}
