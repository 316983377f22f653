import MartletKafkaProtocol
import MartletMetrics
import MartletPartitions
import MartletRuntime

/// Gathers the metrics, on the control plane's thread: a report from each shard, and a section from each service. Then
/// it has the text written on the blocking pool. Only one round runs at a time; requests that arrive meanwhile get the
/// same response.
package final class MetricsGatherer {
    package typealias Reply = @Sendable (Result<[UInt8], MetricsUnavailable>) -> Void

    /// How long a round waits for the shards.
    package static let timeout = Interval.seconds(10)

    private let loop: EventLoop
    private let context: BrokerContext
    private let arrivals: Mailbox<Arrival>
    private var shards: [Mailbox<ShardMessage>] = []
    private var waiting: [Reply] = []
    private var round: Round?
    private var number: UInt64 = 0
    private var history = MetricsHistory()
    private let spaces: DirectorySpaces

    private struct Arrival: Sendable {
        enum Content: Sendable {
            case report(ShardReport, shard: Int)
            case services(Result<[MetricsSection], MetricsUnavailable>)
        }

        let round: UInt64
        let content: Content
    }

    private struct Round {
        let number: UInt64
        /// By shard.
        var reports: [ShardReport?]
        var services: [MetricsSection]?
        let deadline: DeadlineToken
        let describe: () -> MetricsSection
    }

    package init(loop: EventLoop, context: BrokerContext) {
        self.loop = loop
        self.context = context
        spaces = DirectorySpaces(loop: loop, context: context)
        // The mailbox's handler cannot capture `self` before `arrivals` is initialized.
        var arrived: ((Arrival) -> Void)?
        arrivals = loop.makeMailbox(of: Arrival.self) { arrived?($0) }
        arrived = { [unowned self] in self.arrived($0) }
    }

    package func start(_ shards: [Mailbox<ShardMessage>]) {
        self.shards = shards
        spaces.start()
    }

    /// Replies with the metrics of all shards.
    ///
    /// - Parameter describe: returns the state of the cluster. Called when the shards have responded.
    package func gather(describe: @escaping () -> MetricsSection, completion reply: @escaping Reply) {
        guard !shards.isEmpty else {
            reply(.failure(MetricsUnavailable(reason: "The broker is starting.")))
            return
        }
        waiting.append(reply)
        guard round == nil else { return }
        number += 1
        let deadline = loop.schedule(after: MetricsGatherer.timeout) { [unowned self] in
            fail("A shard did not respond.")
        }
        round = Round(number: number, reports: shards.map { _ in nil }, deadline: deadline, describe: describe)
        let arrivals = arrivals
        let number = number
        for (index, shard) in shards.enumerated() {
            shard.post(.call { arrivals.post(Arrival(round: number, content: .report($0.report(), shard: index))) })
        }
        shards[0].post(
            .call { shard in
                shard.collectServiceMetrics { arrivals.post(Arrival(round: number, content: .services($0))) }
            })
    }

    private func arrived(_ arrival: Arrival) {
        guard var round, round.number == arrival.round else { return }
        switch arrival.content {
        case .report(let report, let shard): round.reports[shard] = report
        case .services(.success(let sections)): round.services = sections
        case .services(.failure(let error)):
            fail(error.reason)
            return
        }
        self.round = round
        let reports = round.reports.compactMap { $0 }
        guard reports.count == shards.count, let services = round.services else { return }
        finish(round, reports: reports, services: services)
    }

    // MARK: The end of a round

    private func finish(_ round: Round, reports: [ShardReport], services: [MetricsSection]) {
        loop.cancel(round.deadline)
        self.round = nil
        let replies = exchange(&waiting, with: [])
        let recent = history.add(reports, now: loop.now)
        let status = context.status
        let report = BrokerReport(
            shards: reports, cluster: round.describe(), services: services, recent: recent, phase: status.phase,
            troubles: status.troubles, logs: status.progress.logs,
            startSeconds: Double(status.startDuration.nanoseconds) / 1e9,
            build: context.build, directories: context.directoryPaths, spaces: spaces.current)
        do {
            try loop.runOrRefuse(
                on: context.pool,
                job: {
                    let text = report.exposition(ProcessStatistics.current())
                    for reply in replies { reply(.success(text)) }
                }, completion: { _ in })
        } catch {
            for reply in replies { reply(.failure(MetricsUnavailable(reason: "The broker is too busy: \(error)."))) }
        }
    }

    private func fail(_ reason: String) {
        if let round { loop.cancel(round.deadline) }
        round = nil
        let replies = exchange(&waiting, with: [])
        for reply in replies { reply(.failure(MetricsUnavailable(reason: reason))) }
    }
}
