import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring
import MartletPlainText
import MartletRuntime

/// Reads partitions and their mirrors side by side, a few at a time, and holds back the side that is ahead.
final class Verification: ConsumerDelegate {
    private typealias Side = RecordComparison.Side

    private static let partitionsAtATime = 8
    /// Records by which one side of a partition may be ahead, at 48 bytes each.
    private static let maximumBacklog = 100_000
    /// For so many seconds without progress the command waits. That is longer than an export's transaction may be open.
    private static let idleLimit = 90

    private let session: MirrorSession
    private let clients: [Side: Client]
    private let consumers: [Side: Consumer]
    private let rate: Int64?
    private var upcoming: ArraySlice<PartitionCheck>
    private var running: [Side: [TopicPartition: PartitionCheck]] = [:]
    private var records = 0
    /// The source's bytes that the rate has not been charged for.
    private var unchargedBytes: Int64 = 0
    private var allowedAt: MonotonicTime
    private var isThrottled = false
    private var idleSeconds = 0
    private var completion: (() -> Void)?

    init(_ checks: [PartitionCheck], source: Client, rate: Int64?, _ session: MirrorSession) {
        self.session = session
        self.rate = rate
        upcoming = checks[...]
        allowedAt = session.eventLoop.now
        session.report(.readingBegan)
        var configuration = ConsumerConfiguration()
        configuration.isolationLevel = .readCommitted
        configuration.deliversAborted = checks.allSatisfy { $0.mirrored.table == nil }
        configuration.maximumBytes = Int32(min(8 << 20, (rate ?? .max) / 4 + 1))
        clients = [.source: source, .target: session.client]
        consumers = clients.mapValues { Consumer(client: $0, configuration: configuration) }
    }

    func run(completion: @escaping () -> Void) {
        self.completion = completion
        for consumer in consumers.values { consumer.delegate = self }
        watch()
        beginNext()
    }

    private func watch() {
        idleSeconds = isThrottled ? 0 : idleSeconds + 1
        guard idleSeconds > Verification.idleLimit else {
            session.eventLoop.schedule(after: .seconds(1), watch)
            return
        }
        session.report(.progressEnded)
        let names = Set(running.values.flatMap(\.values).map(\.mirrored.name)).sorted().map(\.description)
        session.refuse(
            "nothing more could be read of \(named(names)) for \(Verification.idleLimit) s",
            advice: "The partitions need a leader both at the source and here.")
    }

    private func beginNext() {
        var count: Int { running.values.map(\.count).reduce(0, +) }
        while count < 2 * Verification.partitionsAtATime, let check = upcoming.popFirst() {
            for (side, offsets) in check.rest {
                running[side, default: [:]][check.partition(side)] = check
                consumers[side]?.assign(check.partition(side), from: .offset(offsets.lowerBound))
            }
            regulate(check)
        }
        guard count == 0 else { return }
        session.report(.progressEnded)
        completion.take()?()
    }

    private func side(of consumer: Consumer) -> Side { consumer === consumers[.source] ? .source : .target }

    func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        let side = side(of: consumer)
        guard let check = running[side]?[partition] else { return }
        check.receive(record, from: side)
        if side == .source {
            records = records + 1
            unchargedBytes = unchargedBytes + Int64(record.size)
        }
        if check.comparison.backlog(of: side) >= Verification.maximumBacklog {
            self.consumer(consumer, reached: record.offset &+ 1, end: .max, of: partition)
        }
    }

    func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        let side = side(of: consumer)
        guard let check = running[side]?[partition] else { return }
        if position != check.rest[side]?.lowerBound { idleSeconds = 0 }
        check.advance(side, to: position, end: end)
        session.report(.recordsRead(records))
        charge()
        moved(check, side)
    }

    func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        let side = side(of: consumer)
        guard let check = running[side]?[partition] else { return }
        guard error.code == .broker(.offsetOutOfRange) else { return fail(error, side) }
        clients[side]?.bounds(of: [partition]) { [self] result in
            guard let start = (try? result.get())?[partition]?.lowerBound, start > check.rest[side]?.lowerBound ?? .max
            else { return fail(error, side) }
            check.restart(side, at: start)
            consumer.assign(partition, from: .offset(start))
            moved(check, side)
        }
    }

    private func fail(_ error: ClientError, _ side: Side) {
        session.report(.progressEnded)
        for consumer in consumers.values { consumer.close() }
        session.fail(side == .source ? .source(error) : .target(error))
    }

    private func moved(_ check: PartitionCheck, _ side: Side) {
        regulate(check)
        guard check.rest[side] == nil else { return }
        running[side]?[check.partition(side)] = nil
        consumers[side]?.unassign(check.partition(side))
        if let offset = check.finishOrReadOn() {
            running[.source, default: [:]][check.partition(.source)] = check
            consumers[.source]?.assign(check.partition(.source), from: .offset(offset))
            regulate(check)
        }
        beginNext()
    }

    private func regulate(_ check: PartitionCheck) {
        for side in Side.allCases {
            if check.comparison.backlog(of: side) >= Verification.maximumBacklog / 2 || side == .source && isThrottled {
                consumers[side]?.pause(check.partition(side))
            } else {
                consumers[side]?.resume(check.partition(side))
            }
        }
    }

    private func charge() {
        guard let rate, unchargedBytes > 0 else { return }
        // Time that was not used is saved up for a quarter of a second.
        let earliest = session.eventLoop.now + .milliseconds(-250)
        allowedAt = max(allowedAt, earliest) + .microseconds(unchargedBytes * 1_000_000 / rate)
        unchargedBytes = 0
        if !isThrottled { throttle() }
    }

    private func throttle() {
        isThrottled = allowedAt > session.eventLoop.now
        for check in (running[.source] ?? [:]).values { regulate(check) }
        if isThrottled { session.eventLoop.schedule(at: allowedAt, throttle) }
    }
}
