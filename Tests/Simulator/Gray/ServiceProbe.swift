import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletModelSupport
import MartletRuntime

/// When the operations of the `ServiceProbe`s began and ended.
struct ServiceHistory: Sendable {
    struct Sample {
        let start: MonotonicTime
        /// nil while the operation is under way.
        var end: MonotonicTime?
    }

    /// The time between two operations of a probe; nil while the probes rest.
    var pause: Interval?
    var samples: [ServiceProbe.Operation: [Sample]] = [:]

    /// The median time of the operations that began at `start` or later, and have ended; nil if there are none.
    func medianTime(of operation: ServiceProbe.Operation, since start: MonotonicTime) -> Interval? {
        let recent = samples[operation, default: []].filter { $0.start >= start }
        let times = recent.compactMap { sample in sample.end.map { $0 - sample.start } }.sorted()
        return times.isEmpty ? nil : times[(times.count - 1) / 2]
    }
}

/// Repeats one operation with a client of its own, which has the default timeouts. An operation lasts until it has succeeded.
final class ServiceProbe {
    enum Operation: CaseIterable, Sendable {
        /// One record for each partition, with `acks=all`.
        case write
        case offsetCommit
        /// The same as `write`, in a transaction.
        case transaction
        /// The same as `write`, for the partitions that cannot spare a replica.
        case writeAtFloor

        /// Those that a demotion makes prompt again.
        static let recovering = allCases.filter { $0 != .writeAtFloor }

        /// How much later than the others it may recover. A transaction needs the leaders and then its coordinator, so the
        /// client may have to notice the silence of the sick broker twice.
        var grace: Interval { self == .transaction ? .seconds(2) : .zero }
    }

    private static let restInterval = Interval.seconds(5)
    private static let retryInterval = Interval.milliseconds(100)

    private let operation: Operation
    private let partitions: [TopicPartition]
    private let history: Shared<ServiceHistory>
    private let loop: any ClientLoop
    private let client: Client
    /// nil before the first write, and after a failure.
    private var producer: Producer?

    init(
        _ operation: Operation, on partitions: [TopicPartition], noting history: Shared<ServiceHistory>,
        links: SiteClient.Links, brokers: [Int32], seed: UInt64
    ) {
        self.operation = operation
        self.partitions = partitions
        self.history = history
        loop = links.loop
        let configuration = ClientConfiguration(
            bootstrapServers: brokers.map(SiteClient.Links.address), clientId: "\(operation)")
        client = Client(loop: links.loop, configuration: configuration, seed: seed)
    }

    /// Goes on for as long as the process lives.
    func run() {
        let pause = history.change { $0.pause }
        _ = loop.schedule(after: pause ?? Self.restInterval) { [self] in
            guard pause != nil else { return run() }
            let sample = ServiceHistory.Sample(start: loop.now)
            history.change { $0.samples[operation, default: []].append(sample) }
            attempt()
        }
    }

    private func attempt() {
        switch operation {
        case .write, .writeAtFloor: write(with: producer ?? makeProducer(), completion: conclude)
        case .offsetCommit: commitOffset()
        case .transaction: transact()
        }
    }

    private func conclude(hasSucceeded: Bool) {
        guard hasSucceeded else {
            producer.take()?.close()
            _ = loop.schedule(after: Self.retryInterval) { [self] in attempt() }
            return
        }
        let now = loop.now
        history.change { history in
            guard let last = history.samples[operation]?.indices.last else { return }
            history.samples[operation]?[last].end = now
        }
        run()
    }

    private func makeProducer() -> Producer {
        var configuration = ProducerConfiguration()
        configuration.transactionalId = operation == .transaction ? "probe" : nil
        let fresh = Producer(client: client, configuration: configuration)
        producer = fresh
        return fresh
    }

    private func write(with producer: Producer, completion: @escaping (_ hasSucceeded: Bool) -> Void) {
        var outcomes: [Bool] = []
        for partition in partitions {
            let record = ProducerRecord(topic: partition.topic, partition: partition.partition, key: nil, value: [0])
            producer.send(record) { [count = partitions.count] result in
                outcomes.append((try? result.get()) != nil)
                if outcomes.count == count { completion(!outcomes.contains(false)) }
            }
        }
    }

    private func commitOffset() {
        let partition = partitions[0]
        let offset = GroupOffset(LogPosition(topicID: .zero, offset: 0, leaderEpoch: -1))
        client.admin.groups.setOffsets(of: "probe", to: [partition: offset]) { [self] result in
            conclude(hasSucceeded: (try? result.get()[partition].get()) != nil)
        }
    }

    private func transact() {
        guard let producer else {
            return makeProducer().initTransactions { [self] result in
                if case .success = result { transact() } else { conclude(hasSucceeded: false) }
            }
        }
        write(with: producer) { [self] isWritten in
            guard isWritten else { return conclude(hasSucceeded: false) }
            producer.commitTransaction { [self] in conclude(hasSucceeded: (try? $0.get()) != nil) }
        }
    }
}
