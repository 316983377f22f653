import MartletBrokerCore
import MartletBrokerHealth
import MartletBytes
import MartletConfiguration
import MartletPartitions
import MartletRuntime

/// Probes this broker's log directories, and tells the shards which of them hang.
///
/// In a cluster the `HealthMonitor` calls `look`. A broker that is alone looks only if it has several directories, so that
/// the others go on while one hangs.
final class DiskWatch {
    private static let intervalAlone = Interval.milliseconds(200)

    private let loop: EventLoop
    private let probes: [DiskProbe]
    private let timeout: Interval
    private var shards: [ShardContacts] = []
    /// One for each log directory.
    private var histories: [ProbeHistory]
    /// The directories of which a probe has ended, even with an error, since their probes last began.
    private var probed: Set<Int> = []
    /// What the shards were told last.
    private var hanging = HangingDirectories()
    /// Runs when the first probe of a directory has ended after a rest.
    var onFirstProbe: () -> Void = {}

    init(context: BrokerContext, loop: EventLoop) {
        self.loop = loop
        probes = context.status.health.probes
        timeout = .milliseconds(context.configuration.replication.diskTimeout)
        histories = probes.map { _ in ProbeHistory() }
    }

    func start(_ shards: [ShardContacts], isAlone: @escaping () -> Bool) {
        self.shards = shards
        guard probes.count > 1 else { return }
        loop.repeat(every: DiskWatch.intervalAlone) { [weak self] in
            if isAlone() { self?.look(probesAll: false) }
        }
    }

    /// - Parameter probesAll: if false, only directories with overdue work are probed.
    func look(probesAll: Bool) {
        findHangingDirectories()
        for (index, probe) in probes.enumerated() {
            if probesAll || probe.progress.hasOverdueWork {
                begin(probeOf: index)
            } else {
                histories[index].forget()
                probed.remove(index)
            }
        }
    }

    private func begin(probeOf index: Int) {
        let probe = probes[index]
        guard !probe.stopwatch.isRunning else { return }
        probe.begin(
            reply: loop.expect { [weak self] time in
                guard let self else { return }
                histories[index].add(
                    time, storedBytes: probe.progress.storedBytes, bulkTime: probe.progress.bulkTime, now: loop.now)
                let isFirst = probed.insert(index).inserted
                if isFirst { onFirstProbe() }
            })
    }

    // MARK: Hanging directories

    var hasHangingDirectory: Bool { !hanging.directories.isEmpty }
    var doAllHang: Bool { hanging.directories.count == probes.count }

    /// Has the shards give up the partitions of hanging directories, until none hangs any more.
    func leaveHangingDirectories() {
        var left = hanging
        left.areLeftToOthers = true
        publish(left)
    }

    private func findHangingDirectories() {
        let indices = probes.indices.filter { probes[$0].stall(at: loop.now) >= timeout }
        var found = HangingDirectories()
        found.directories = Set(indices.map { DirectoryIndex($0) })
        found.areLeftToOthers = hanging.areLeftToOthers && !indices.isEmpty
        publish(found)
    }

    private func publish(_ found: HangingDirectories) {
        guard found != hanging else { return }
        hanging = found
        for shard in shards { shard.setHanging(found) }
    }

    // MARK: Measurements

    /// What other brokers are told, for each log directory.
    var measurements: [LocalHealth.DiskMeasurement] {
        zip(histories, probes).map { history, probe in
            LocalHealth.DiskMeasurement(
                syncTime: history.syncTime(isSaturated: probe.progress.isSaturated(at: loop.now)),
                bytesPerSecond: history.load.bytesPerSecond)
        }
    }

    /// What other brokers are compared with.
    func ownMeasurements(threadDelay: Interval, at now: MonotonicTime) -> SymptomDetector.OwnMeasurements {
        let probeTimes = histories.map(\.longest) + probes.map { $0.stopwatch.elapsed(at: now) }
        let stall = probes.map { $0.stall(at: now) }.max()
        let loads = histories.map(\.load)
        let load = DiskLoad(
            bytesPerSecond: loads.map(\.bytesPerSecond).max() ?? 0, bulkShare: loads.map(\.bulkShare).max() ?? 0)
        return SymptomDetector.OwnMeasurements(
            threadDelay: threadDelay, diskStall: probed.count == probes.count ? stall : nil,
            longestProbe: probeTimes.max() ?? .zero, syncTime: histories.compactMap(\.median).max(), load: load)
    }
}
