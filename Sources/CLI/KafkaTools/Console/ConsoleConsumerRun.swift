import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletRuntime

/// Prints records until the plan, a signal or an error ends it, and commits the offsets of exactly those that were printed.
///
/// Unlike `martlet consume`, it writes each record by itself. With a buffer, a pipe that closes in the middle of a write would
/// leave it unknown which records were printed. After a kill -9, the group reads the records since the last commit again.
final class ConsoleConsumerRun: GroupConsumerDelegate {
    private enum State {
        /// The topics of a pattern are being looked up, or nothing has begun.
        case starting
        case readingPartition(Consumer)
        case readingInGroup(GroupConsumer)
        /// Nothing more is printed. A member commits and leaves.
        case ending
    }

    private static let topicDiscoveryInterval = Interval.seconds(3)

    private let plan: ConsoleConsumerPlan
    private let session: ClusterSession
    private var state = State.starting
    /// The offset after the last printed record, by partition.
    private var printedOffsets: [TopicPartition: Int64] = [:]
    private var assigned: Set<TopicPartition> = []
    private var count = 0
    private var lastRecordTime: MonotonicTime
    private var completion: ((ExitCode) -> Void)?

    init(_ plan: ConsoleConsumerPlan, session: ClusterSession) {
        self.plan = plan
        self.session = session
        lastRecordTime = session.eventLoop.now
    }

    func run() throws {
        let status = try session.wait(start)
        session.terminal.writeError("Processed a total of \(count) messages\n")
        try status.throwUnlessSuccess()
    }

    private func start(completion: @escaping (ExitCode) -> Void) {
        self.completion = completion
        session.onInterrupt = { self.interrupted() }
        if isCountReached { return end(.success) }
        switch plan.source {
        case .partition(let partition, let start):
            let consumer = Consumer(client: session.client, configuration: plan.membership.fetching)
            state = .readingPartition(consumer)
            consumer.delegate = self
            assigned = [partition]
            consumer.assign(partition, from: start)
        case .topic(let topic): subscribe(to: [topic])
        case .pattern(let pattern): discoverTopics(matching: pattern)
        }
        if let timeout = plan.idleTimeout { endWhenIdle(for: timeout) }
    }

    func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        guard !isEnding else { return }
        do {
            let line = try plan.formatter.line(of: record, in: partition.partition)
            guard session.write(line) else {
                session.terminal.writeError("Unable to write to standard out, closing consumer.\n")
                return end(.success)
            }
        } catch {
            session.terminal.writeError("Error processing message \(record.offset) of \(partition): \(error)\n")
            guard plan.skipsUnreadableRecords else { return end(.failure) }
        }
        printedOffsets[partition] = record.offset + 1
        count += 1
        // The loop's own time is from before the write, which a slow reader of the pipe can have blocked for long.
        lastRecordTime = .current()
        if isCountReached { end(.success) }
    }

    func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        // Markers and aborted records count as printed, or the group would keep a lag with nothing to read.
        if !isEnding { printedOffsets[partition] = position }
    }

    func consumer(_ consumer: Consumer, lost position: LostPosition) {
        printedOffsets[position.partition] = nil
        session.terminal.warn("\(position)")
    }

    func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        stop(after: error)
    }

    func groupConsumer(_ consumer: GroupConsumer, assigned partitions: [TopicPartition]) {
        // Another member may have read on since this one last had a partition.
        for partition in partitions { printedOffsets[partition] = nil }
        assigned.formUnion(partitions)
    }

    func groupConsumer(
        _ consumer: GroupConsumer, revoking partitions: [TopicPartition], areLost: Bool, done: @escaping () -> Void
    ) {
        assigned.subtract(partitions)
        done()
    }

    func processedOffsets(of consumer: GroupConsumer) -> [TopicPartition: Int64] { printedOffsets }

    func groupConsumer(_ consumer: GroupConsumer, couldNotCommit error: ClientError) {
        session.terminal.warn("records may be read again: \(error)")
    }

    func groupConsumer(_ consumer: GroupConsumer, failed error: ClientError) { stop(after: error) }

    private var isCountReached: Bool { count >= plan.maximumCount ?? .max }

    private var isEnding: Bool { if case .ending = state { true } else { false } }

    private func subscribe(to topics: Set<String>) {
        switch state {
        case .starting:
            var membership = plan.membership
            membership.topics = Array(topics)
            let member = GroupConsumer(client: session.client, configuration: membership)
            state = .readingInGroup(member)
            member.delegate = self
            member.start()
        case .readingInGroup(let member): member.subscribe(to: topics)
        case .readingPartition, .ending: break
        }
    }

    private func discoverTopics(matching pattern: TopicPattern) {
        session.client.describeCluster { [self] result in
            guard !isEnding else { return }
            switch result {
            case .success(let cluster):
                let topics = cluster.topics.values.filter { !$0.isInternal || !plan.excludesInternalTopics }
                subscribe(to: Set(topics.map(\.name).filter(pattern.matches)))
            case .failure(let error): session.terminal.warn("the topics cannot be listed now: \(error)")
            }
            session.eventLoop.schedule(after: Self.topicDiscoveryInterval) { self.discoverTopics(matching: pattern) }
        }
    }

    private func endWhenIdle(for timeout: Interval) {
        let countBefore = count
        session.eventLoop.schedule(at: lastRecordTime + timeout) { [self] in
            guard !isEnding else { return }
            guard count == countBefore else { return endWhenIdle(for: timeout) }
            // Scripts look for the name of Java's exception.
            session.terminal.writeError(
                "No record arrived within \(timeout.milliseconds) ms: org.apache.kafka.common.errors.TimeoutException\n"
            )
            guard let outage else { return end(.success) }
            session.terminal.writeError("Records may be missing, because \(outage).\n")
            end(.failure)
        }
    }

    /// Why the silence does not show that all records were read; nil if nothing is known to be away.
    private var outage: String? {
        let cluster = session.client.metadata
        if cluster.brokers.isEmpty, !session.failingAddresses.isEmpty { return "no broker has responded" }
        for partition in assigned.sorted() {
            let partitions = cluster.topics[partition.topic]?.partitions ?? []
            guard let state = partitions.first(where: { $0.index == partition.partition }) else { continue }
            guard let leader = state.leader.flatMap({ cluster.brokers[$0] }) else {
                return "\(partition) has no leader"
            }
            if session.failingAddresses.contains(leader.endpoint) {
                return "the leader of \(partition) does not respond"
            }
        }
        return nil
    }

    /// Kafka's tool prints an error of its consumer too, but then ends with status 0.
    private func stop(after error: ClientError) {
        guard !isEnding else { return }
        session.report(error)
        session.terminal.writeError("Error processing message, terminating consumer process: \(error.javaText)\n")
        end(.failure)
    }

    /// A second signal ends the wait for the last commit.
    private func interrupted() {
        if isEnding { completion?(.interrupted) } else { end(.interrupted) }
    }

    private func end(_ status: ExitCode) {
        let earlier = state
        state = .ending
        switch earlier {
        case .starting: completion?(status)
        case .readingPartition(let consumer):
            consumer.close()
            completion?(status)
        case .readingInGroup(let member):
            // The closure keeps the member alive until it has left.
            member.leave { withExtendedLifetime(member) { self.completion?(status) } }
        case .ending: break
        }
    }
}
