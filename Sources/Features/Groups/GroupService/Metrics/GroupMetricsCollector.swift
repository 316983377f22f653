import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// Collects the metrics of groups, on shard 0: first the reports of all shards, then the bounds of the logs that the groups read, and
/// then the timestamps of the records that they have to read next. The last two come from the partitions' leaders, on any broker.
final class GroupMetricsCollector {
    typealias Reply = (Result<MetricsSection, MetricsUnavailable>) -> Void

    /// After this time the metrics are written without the timestamps that are missing.
    private static let timeout = MetricsGatherer.timeout - .seconds(1)
    /// A silent leader delays all metrics of this broker by so much. Its partitions have no lag then.
    private static let boundsTimeout = Interval.seconds(2)

    private let loop: EventLoop
    private let pool: BlockingPool
    private let peers: Peers<GroupCoordinatorService>
    private let topics: TopicTable
    private let logs: LogInspector
    private var recordTimes = RecordTimes()

    private struct Round {
        let reports: [GroupsReport]
        let deadline: MonotonicTime
        let reply: Reply
    }

    private struct Plan: Sendable {
        let lags: [GroupLag]
        let times: RecordTimes
        let lookups: [GroupLag.Unread]

        init(_ reports: [GroupsReport], logs: [(TopicPartition, LogBounds)], times: RecordTimes) {
            lags = GroupLag.all(reports, logs: Dictionary(logs) { first, _ in first })
            var times = times
            lookups = times.plan(lags)
            self.times = times
        }
    }

    init(
        loop: EventLoop, pool: BlockingPool, peers: Peers<GroupCoordinatorService>, topics: TopicTable,
        logs: LogInspector
    ) {
        self.loop = loop
        self.pool = pool
        self.peers = peers
        self.topics = topics
        self.logs = logs
    }

    func collect(completion: @escaping Reply) {
        let deadline = loop.now + GroupMetricsCollector.timeout
        peers.callAll(
            { $0.report() },
            completion: { [self] in findBounds(in: Round(reports: $0, deadline: deadline, reply: completion)) })
    }

    private func findBounds(in round: Round) {
        let reports = round.reports
        guard reports.contains(where: { !$0.groups.isEmpty }) else { return finish(round, lags: []) }
        compute(in: round, job: { Self.queries(for: reports) }) { [self] queries in
            logs.answer(queries, asksOtherBrokers: true, within: Self.boundsTimeout) { [self] answers in
                let bounds = zip(queries, answers).compactMap { self.bounds(in: $1, to: $0) }
                let times = recordTimes
                compute(in: round, job: { Plan(reports, logs: bounds, times: times) }) { [self] plan in
                    findTimes(of: plan, in: round)
                }
            }
        }
    }

    /// One query for each partition that a group reads.
    private static func queries(for reports: [GroupsReport]) -> [LogInspector.Query] {
        let measured = reports.flatMap(\.groups).flatMap(\.partitions)
        let partitions = Set(measured.map { TopicPartition(topic: $0.topic.text, partition: $0.partition) })
        return partitions.sorted().map { LogInspector.Query(topic: $0.topic, partition: $0.partition) }
    }

    private func bounds(in answer: LogInspector.Answer, to query: LogInspector.Query) -> (TopicPartition, LogBounds)? {
        guard answer.errorCode == .none, let topic = topics[query.topic] else { return nil }
        let bounds = LogBounds(topic: topic.id, start: max(answer.logStartOffset, 0), ends: answer.ends)
        return (TopicPartition(topic: query.topic, partition: query.partition), bounds)
    }

    private func findTimes(of plan: Plan, in round: Round) {
        guard loop.now < round.deadline else { return finish(round, lags: plan.lags) }
        recordTimes = plan.times
        let queries = plan.lookups.map(\.query)
        logs.answer(queries, asksOtherBrokers: true, within: round.deadline - loop.now) { [self] answers in
            var found: [RecordLocation: Int64] = [:]
            for (unread, answer) in zip(plan.lookups, answers) where answer.errorCode == .none {
                found[unread.place] = answer.timestamp
            }
            recordTimes.store(found)
            finish(round, lags: plan.lags)
        }
    }

    /// Runs a job on the pool, or fails the round if that is busy.
    private func compute<Value: Sendable>(
        in round: Round, job: @escaping @Sendable () -> Value, completion: @escaping (Value) -> Void
    ) {
        do {
            try loop.runOrRefuse(on: pool, job: job, completion: completion)
        } catch {
            round.reply(.failure(MetricsUnavailable(reason: "The broker is too busy: \(error).")))
        }
    }

    private func finish(_ round: Round, lags: [GroupLag]) {
        let metrics = GroupMetrics(shards: round.reports, lags: lags, recordTimes: recordTimes, now: loop.wallTime)
        round.reply(.success(MetricsSection(metrics.write)))
    }
}
