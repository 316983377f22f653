import MartletAdminCore
import MartletBytes
import MartletModelSupport
import MartletRuntime

/// Topics with different numbers of replicas and minimums, the `ServiceProbe`s that use them, and the checks of their times.
final class ServiceWorkload {
    private struct Topic {
        let name: String
        let replicaCount: Int
        let minimum: Int

        var canSpareReplica: Bool { replicaCount > max(2, minimum) }
    }

    private static let topics = [
        Topic(name: "usual", replicaCount: 3, minimum: 2), Topic(name: "lenient", replicaCount: 3, minimum: 1),
        Topic(name: "strict", replicaCount: 3, minimum: 3), Topic(name: "pair", replicaCount: 2, minimum: 1),
    ]
    static let minimums = Dictionary(uniqueKeysWithValues: topics.map { ($0.name, $0.minimum) })

    /// For how long operations are timed for a median.
    private static let measuringTime = Interval.seconds(2)
    /// By how much a median may exceed twice that of the healthy cluster. It is half of what one slow sync adds.
    private static let tolerance = Interval.milliseconds(100)
    /// The longest that a single operation may take after the recovery. A leader that moves back causes a retry.
    private static let longestOperation = Interval.seconds(1)

    private let history = Shared(ServiceHistory())
    private let site: Site
    private let driver: SimulationDriver
    private let process: SiteClient
    private var healthyTimes: [ServiceProbe.Operation: Interval] = [:]

    init(in site: Site, _ driver: SimulationDriver, seed: UInt64) throws {
        self.site = site
        self.driver = driver
        process = try SiteClient(on: 210, bootstrap: site.members.map(\.id), driver, seed: seed)
    }

    /// Creates the topics, each with a partition for every broker, and starts the probes.
    func start(using generator: inout SeededGenerator) throws {
        let brokers = site.brokers
        for topic in Self.topics {
            try site.client.createTopic(
                NewTopic(
                    name: topic.name, partitionCount: Int32(brokers.count),
                    replicationFactor: Int16(topic.replicaCount),
                    configuration: [("min.insync.replicas", "\(topic.minimum)")]))
        }
        for operation in ServiceProbe.Operation.allCases {
            let topics = Self.topics.filter { $0.canSpareReplica == (operation != .writeAtFloor) }
            let partitions = topics.flatMap { topic in
                brokers.indices.map { TopicPartition(topic: topic.name, partition: Int32($0)) }
            }
            process.post { [history, seed = generator.next()] links in
                ServiceProbe(operation, on: partitions, noting: history, links: links, brokers: brokers, seed: seed)
                    .run()
            }
        }
    }

    func end() { process.kill() }

    /// - Parameter pause: the time between two operations of a probe; nil lets the probes rest.
    func setPause(_ pause: Interval?) { history.change { $0.pause = pause } }

    /// Measures the times of the healthy cluster.
    func calibrate() throws {
        try awaitSuccess(of: ServiceProbe.Operation.allCases, within: .seconds(60))
        let start = driver.simulation.now
        try driver.pass(Self.measuringTime)
        for operation in ServiceProbe.Operation.recovering {
            healthyTimes[operation] = try medianTime(of: operation, since: start)
        }
        driver.note("healthy medians in ms: \(healthyTimes.mapValues(\.milliseconds))")
    }

    /// Waits until each of the operations has begun and succeeded.
    func awaitSuccess(of operations: [ServiceProbe.Operation], within time: Interval) throws {
        let start = driver.simulation.now
        for operation in operations {
            while history.change({ $0.medianTime(of: operation, since: start) }) == nil {
                guard driver.simulation.now - start < time else {
                    throw ModelFailure("service: no \(operation) succeeds within \(time.milliseconds) ms")
                }
                try driver.pass(.milliseconds(100))
            }
        }
    }

    /// Lets time pass until `deadline` and a few seconds longer, and checks that operations are prompt from then on.
    func checkRecovery(by deadline: MonotonicTime) throws {
        try driver.pass(
            deadline - driver.simulation.now + ServiceProbe.Operation.transaction.grace + Self.measuringTime)
        try checkNoPause(since: deadline)
        for operation in ServiceProbe.Operation.recovering {
            let time = try medianTime(of: operation, since: deadline + operation.grace)
            guard let healthy = healthyTimes[operation], time > healthy * 2 + Self.tolerance else { continue }
            throw ModelFailure("service: each \(operation) takes \(time.milliseconds) ms, not \(healthy.milliseconds)")
        }
    }

    /// Checks that no long operation has lasted beyond `deadline` and its grace.
    func checkNoPause(since deadline: MonotonicTime) throws {
        for operation in ServiceProbe.Operation.recovering {
            for sample in history.change({ $0.samples[operation, default: []] }) {
                let end = sample.end ?? driver.simulation.now
                guard end > deadline + operation.grace, end - sample.start > Self.longestOperation else { continue }
                throw ModelFailure(
                    "service: one \(operation) takes \((end - sample.start).milliseconds) ms, "
                        + "until \((end - deadline).milliseconds) ms after the deadline")
            }
        }
    }

    private func medianTime(of operation: ServiceProbe.Operation, since start: MonotonicTime) throws -> Interval {
        guard let time = history.change({ $0.medianTime(of: operation, since: start) }) else {
            throw ModelFailure("service: no \(operation) succeeds")
        }
        return time
    }
}
