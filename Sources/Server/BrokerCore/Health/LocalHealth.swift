import MartletBytes
import MartletKafkaMessages
import MartletMetadata
import MartletRuntime
import Synchronization

/// What a broker measures of itself. Any thread can read it without waiting for a shard or a disk.
package final class LocalHealth: Sendable {
    /// What the last probes say of a log directory.
    package struct DiskMeasurement: Sendable {
        /// The time of a sync; nil if there were no probes lately.
        package let syncTime: Interval?
        package let bytesPerSecond: Int

        package init(syncTime: Interval?, bytesPerSecond: Int) {
            self.syncTime = syncTime
            self.bytesPerSecond = bytesPerSecond
        }
    }

    /// What the control plane adds to the measurements.
    package struct Assessment: Sendable {
        /// One for each log directory.
        package let disks: [DiskMeasurement]
        /// The symptoms that this broker sees in others.
        package let accusations: [DescribeQuorumResponse.Accusation]
        package let demotion: Demotion?
        package let time: MonotonicTime

        package init(
            disks: [DiskMeasurement], accusations: [DescribeQuorumResponse.Accusation], demotion: Demotion?,
            time: MonotonicTime
        ) {
            self.disks = disks
            self.accusations = accusations
            self.demotion = demotion
            self.time = time
        }
    }

    /// The health endpoints report a tick or a probe that lasts this long.
    private static let reportedStall = Interval.seconds(1)
    /// The control plane renews its assessment every second at least, unless it is held up itself.
    private static let assessmentLifetime = Interval.milliseconds(1_500)

    /// One for each shard. It runs during the shard's ticks.
    package let tickStopwatches: [Stopwatch]
    /// One for each log directory.
    package let probes: [DiskProbe]
    /// Set only in a cluster.
    package let assessment = PublishedValue<Assessment>()
    package let referenceClock = ReferenceClock()
    private let hasWritten = Atomic(false)

    package init(shardCount: Int, probes: [DiskProbe]) {
        tickStopwatches = (0..<shardCount).map { _ in Stopwatch() }
        self.probes = probes
    }

    /// The age of the oldest tick of a shard that has not ended.
    package func shardStall(at now: MonotonicTime) -> Interval {
        tickStopwatches.map { $0.elapsed(at: now) }.max() ?? .zero
    }

    /// Called by a shard that has written records.
    func noteWrite() {
        // Most calls only read, so that the shards do not compete for the flag's cache line.
        if !hasWritten.load(ordering: .relaxed) { hasWritten.store(true, ordering: .relaxed) }
    }

    /// Returns whether any shard has written records since the last call.
    package func takeWriteActivity() -> Bool { hasWritten.exchange(false, ordering: .relaxed) }

    /// What this broker tells the others, and `martlet doctor`.
    package func report(of nodeID: NodeID, at now: MonotonicTime) -> DescribeQuorumResponse.BrokerHealth {
        var report = DescribeQuorumResponse.BrokerHealth(
            nodeId: nodeID.rawValue, shardStallMs: shardStall(at: now).milliseconds,
            directories: probes.map { .init(path: $0.path, stallMs: $0.stall(at: now).milliseconds) })
        guard let assessment = assessment.current, now - assessment.time < LocalHealth.assessmentLifetime else {
            return report
        }
        report.accusations = assessment.accusations
        for (index, disk) in assessment.disks.enumerated() {
            report.directories[index].syncTimeMs = disk.syncTime?.milliseconds ?? -1
            report.directories[index].bytesPerSecond = Int64(disk.bytesPerSecond)
        }
        return report
    }

    /// Sentences for the health endpoints, which need no login. They have no paths, and no character that JSON would escape.
    package func problems(at now: MonotonicTime) -> [String] {
        var problems: [String] = []
        let shardStall = shardStall(at: now)
        if shardStall >= LocalHealth.reportedStall {
            problems.append("the broker has \(Symptom.stalledShard.description(measuring: shardStall))")
        }
        let diskStall = probes.map { $0.stall(at: now) }.max() ?? .zero
        if diskStall >= LocalHealth.reportedStall {
            problems.append("the broker has \(Symptom.stalledDisk.description(measuring: diskStall))")
        }
        if let demotion = assessment.current?.demotion { problems.append("the broker is demoted, \(demotion.reason)") }
        return problems
    }
}
