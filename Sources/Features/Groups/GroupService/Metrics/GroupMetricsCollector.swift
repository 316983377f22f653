import MartletBrokerCore
import MartletBytes
import MartletRuntime

/// Collects the metrics of groups, on shard 0: first the reports of all shards, then the timestamps of the records that groups have to
/// read next.
final class GroupMetricsCollector {
    typealias Reply = (Result<MetricsSection, MetricsUnavailable>) -> Void

    /// After this time the metrics are written without the timestamps that are missing.
    private static let timeout = MetricsGatherer.timeout - .seconds(1)

    private let loop: EventLoop
    private let pool: BlockingPool
    private let peers: Peers<GroupCoordinatorService>
    private var recordTimes = RecordTimes()

    private struct Plan: Sendable {
        let lags: [GroupLag]
        let times: RecordTimes
        /// By shard.
        let lookups: [[RecordLocation]]

        init(_ reports: [GroupsReport], _ times: RecordTimes) {
            lags = GroupLag.all(reports)
            var times = times
            lookups = times.plan(lags, shardCount: reports.count)
            self.times = times
        }
    }

    init(_ loop: EventLoop, _ pool: BlockingPool, _ peers: Peers<GroupCoordinatorService>) {
        self.loop = loop
        self.pool = pool
        self.peers = peers
    }

    func collect(completion: @escaping Reply) {
        let deadline = loop.now + GroupMetricsCollector.timeout
        peers.callAll({ $0.report() }, completion: { [self] in plan($0, until: deadline, completion) })
    }

    private func plan(_ reports: [GroupsReport], until deadline: MonotonicTime, _ completion: @escaping Reply) {
        guard reports.contains(where: { !$0.groups.isEmpty }) else { return finish(reports, [], completion) }
        let times = recordTimes
        do {
            try loop.runOrRefuse(
                on: pool, job: { Plan(reports, times) },
                completion: { [self] in lookUp($0, reports, until: deadline, completion) })
        } catch {
            completion(.failure(MetricsUnavailable(reason: "The broker is too busy: \(error).")))
        }
    }

    private func lookUp(
        _ plan: Plan, _ reports: [GroupsReport], until deadline: MonotonicTime, _ completion: @escaping Reply
    ) {
        guard loop.now < deadline else { return finish(reports, plan.lags, completion) }
        recordTimes = plan.times
        let shards = plan.lookups.indices.filter { !plan.lookups[$0].isEmpty }
        let round = Awaited<Void>(
            on: loop, within: deadline - loop.now, else: {},
            completion: { [self] _ in finish(reports, plan.lags, completion) })
        let results = ResultCollector<Void>(count: shards.count) { _ in round.finish(()) }
        for (index, shard) in shards.enumerated() {
            let places = plan.lookups[shard]
            peers.call(
                ShardIndex(shard), { $0.findRecordTimes(at: places, completion: $1) },
                completion: { [self] (found: [RecordLocation: Int64]) in
                    if !round.isFinished { recordTimes.store(found) }
                    results.put((), at: index)
                })
        }
    }

    private func finish(_ reports: [GroupsReport], _ lags: [GroupLag], _ completion: Reply) {
        let metrics = GroupMetrics(shards: reports, lags: lags, recordTimes: recordTimes, now: loop.wallTime)
        completion(.success(MetricsSection(metrics.write)))
    }
}
