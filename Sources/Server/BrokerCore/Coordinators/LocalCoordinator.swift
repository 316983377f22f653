import BugInjection
import Bytes
import Coordination
import Files
import KafkaProtocol
import LogStorage
import MartletLogging
import Partitions
import Records
import Replication
import Runtime

/// A coordinator with the partition in which its state is stored. Both belong to the same shard.
///
/// States: *loading*, while the partition is read, and until all that was read is committed; *running*; *ended*, when
/// this broker does not lead the partition any more. While it is loading, and after it has ended, commands fail with a
/// `CoordinatorFailure`.
///
/// The path of a command is inlinable, so that it is specialized for each machine.
@usableFromInline package final class LocalCoordinator<Machine: CoordinatorMachine> {
    @usableFromInline package typealias Response = Result<Machine.Reply, CoordinatorFailure>

    @usableFromInline enum Phase {
        case loading
        case running
        case ended
    }

    /// The pending completions, by the numbers of their reply tokens.
    @usableFromInline struct PendingCalls {
        @usableFromInline var waiting: [UInt64: (Response) -> Void] = [:]
        @usableFromInline var newest: UInt64 = 0

        @inlinable mutating func add(_ then: @escaping (Response) -> Void) -> ReplyToken {
            newest += 1
            waiting[newest] = then
            return ReplyToken(newest)
        }
    }

    package let hosted: HostedPartition
    private let writer: PartitionWriter
    @usableFromInline let coordinator: Coordinator<Machine>
    @usableFromInline var phase = Phase.loading
    private let beginning: MonotonicTime
    @usableFromInline var pendingCalls = PendingCalls()
    @usableFromInline var isAppendDue = false
    /// Commands without a response that arrived while the state was loading, such as changes of the metadata.
    private var deferredCommands: [Machine.Command] = []
    /// Failed writes are logged at most every ten seconds.
    private var failures = LogLimiter(interval: 10_000)
    /// Runs once: with the state machine when it is loaded, or with nil if the coordinator ended before that.
    private let loadEnded: (Machine?) -> Void
    private var alarm: (deadline: Int64, token: DeadlineToken)?

    init(
        _ machine: Machine, _ hosted: HostedPartition, _ writer: PartitionWriter,
        loadEnded: @escaping (Machine?) -> Void
    ) {
        self.loadEnded = loadEnded
        self.hosted = hosted
        self.writer = writer
        beginning = writer.loop.now
        var random = ProcessRandomNumberGenerator()
        coordinator = Coordinator(
            machine,
            limits: {
                // 128 bytes are left for the batch's header and the record's own fields.
                CoordinatorLimits(
                    record: Machine.boundsItsRecords ? .max : hosted.appender.maximumBatchSize - 128,
                    decision: min(hosted.log.configuration.segmentBytes, BatchBuilder.maximumSize)
                        - RecordBatchHeader.size)
            },
            ids: { UUID.random(using: &random) })
    }

    package var isRunning: Bool { phase == .running }

    /// The present state, including decisions that are not committed yet. nil unless the coordinator is running.
    package var machine: Machine? { phase == .running ? coordinator.machine : nil }

    @usableFromInline var now: CoordinatorTime {
        CoordinatorTime(clock: writer.loop.nowMs, wall: writer.loop.expiryClockMs)
    }

    // MARK: Questions

    /// Submits a command to the state machine. `then` runs once, when the decisions that the response depends on are
    /// committed.
    @inlinable package func call(_ command: Machine.Command, _ then: @escaping (Response) -> Void) {
        switch phase {
        case .loading: then(.failure(.loading))
        case .ended: then(.failure(.notHere))
        case .running:
            coordinator.handle(command, from: pendingCalls.add(then), at: now)
            settle()
        }
    }

    /// Reads the state without the cost of a command. Returns nil unless the coordinator runs and all its decisions are committed.
    @inlinable package func readCommitted<Value>(_ read: (Machine) -> Value) -> Value? {
        guard case .running = phase, coordinator.isCommitted else { return nil }
        return read(coordinator.machine)
    }

    /// Submits a command that needs no response. While the state is loading, the command waits.
    package func send(_ command: Machine.Command) {
        guard phase == .running else {
            if phase == .loading { deferredCommands.append(command) }
            return
        }
        coordinator.handle(command, from: ReplyToken(0), at: now)
        settle()
    }

    /// Called after each decision: sends the responses that are ready, has new records appended in this tick, and sets
    /// the timer for the next deadline.
    @inlinable func settle() {
        if coordinator.hasRecords, !isAppendDue { scheduleAppend() }
        for reply in coordinator.takeResponses() {
            pendingCalls.waiting.removeValue(forKey: reply.token.number)?(reply.outcome)
        }
        if case .running = phase, let deadline = coordinator.nextDeadline { setAlarm(deadline) }
    }

    @usableFromInline func scheduleAppend() {
        isAppendDue = true
        writer.beforeWrites(appendDecisions)
    }

    @usableFromInline func setAlarm(_ deadline: Int64) {
        if let alarm {
            guard deadline < alarm.deadline else { return }
            writer.loop.cancel(alarm.token)
        }
        let (nanoseconds, overflow) = deadline.multipliedReportingOverflow(by: 1_000_000)
        let moment = MonotonicTime(nanoseconds: overflow ? .max : nanoseconds)
        alarm = (deadline, writer.loop.schedule(at: moment) { [weak self] in self?.wake() })
    }

    private func wake() {
        alarm = nil
        guard phase == .running else { return }
        coordinator.wake(at: now)
        settle()
    }

    /// Called when the partition leaves this shard.
    func end() {
        if phase == .loading { loadEnded(nil) }
        phase = .ended
        if let alarm { writer.loop.cancel(alarm.token) }
        let waiting = pendingCalls.waiting
        pendingCalls.waiting.removeAll()
        if PlantedBug.waiterForgottenAtStop.isOn { return }
        for then in waiting.values { then(.failure(.notHere)) }
    }

    // MARK: Writing

    /// Stages the records of the decisions so far. Only where `PartitionWriter.beforeWrites` allows that.
    package func appendDecisions() {
        isAppendDue = false
        // The records of one decision are always one batch, even if it is larger than the topic accepts from clients.
        let size = hosted.appender.maximumBatchSize - RecordBatchHeader.size
        while phase == .running, coordinator.hasRecords {
            let decided = coordinator.takeRecords(upTo: size)
            let version = decided.version
            guard let batch = decided.batch(at: writer.loop.wallClockMs),
                writer.append(batch, to: hosted, then: { [self] in acknowledged(version, $0) })
            else { return fail(version) }
            if PlantedBug.decisionAcknowledgedBeforeSync.isOn { acknowledged(version, .committed) }
        }
    }

    private func acknowledged(_ version: StateVersion, _ outcome: Acknowledgement.Outcome) {
        guard phase == .running else { return }
        switch outcome {
        case .committed:
            coordinator.committed(version, at: now)
            settle()
        case .failed: fail(version)
        }
    }

    private func fail(_ version: StateVersion) {
        if let suppressed = failures.admit(at: now.clock) {
            writer.log.warning(
                "a coordinator's records could not be stored: its decisions are undone",
                metadata: ["partition": "\(hosted.id)", "suppressed": .init(suppressed)])
        }
        coordinator.failed(version, because: .notStored, at: now)
        settle()
    }

    // MARK: Loading

    /// Reads the partition from its start. The coordinator runs when all of it is committed.
    func load() {
        hosted.log.forgetVerification()
        load(from: hosted.log.logStartOffset)
    }

    private func load(from offset: Int64) {
        guard phase == .loading else { return }
        let end = hosted.log.writtenOffset
        let read = hosted.log.read(from: offset, maximumBytes: LoadedRecords<Machine.Record>.windowBytes, upTo: end)
        hosted.consult(read) { [weak self] outcome in
            guard let self, phase == .loading else { return }
            switch outcome {
            case .success(.bytes(let read)): decode(read)
            case .success(.empty): runWhenCommitted(upTo: offset)
            case .success(.offsetOutOfRange): load(from: hosted.log.logStartOffset)
            case .success(.corrupt(let offsets)):
                guard hosted.repair.report(offsets) else { return load(from: offsets.upperBound) }
                writer.loop.schedule(after: .milliseconds(100)) { [weak self] in self?.load(from: offset) }
            case .failure(let error):
                writer.log.error(
                    "a coordinator's partition cannot be read",
                    metadata: ["partition": "\(hosted.id)", "error": "\(error)"])
                writer.loop.schedule(after: .seconds(5)) { [weak self] in self?.load(from: offset) }
            }
        }
    }

    private func decode(_ read: LogRead) {
        writer.loop.run(patientlyOn: writer.pool, job: { LoadedRecords<Machine.Record>(read) }) { [weak self] loaded in
            guard let self, phase == .loading else { return }
            if let problem = loaded.problem {
                writer.log.error(
                    "unreadable records of a coordinator were skipped",
                    metadata: ["partition": "\(hosted.id)", "problem": "\(problem)"])
            }
            for batch in loaded.batches { coordinator.load(batch.records, as: batch.transaction) }
            load(from: read.nextOffset)
        }
    }

    private func runWhenCommitted(upTo offset: Int64) {
        if hosted.replica.highWatermark >= offset { return run() }
        let token = writer.token { [self] outcome in if phase == .loading, case .committed = outcome { run() } }
        hosted.replica.wait(for: offset, token: token)
    }

    private func run() {
        phase = .running
        coordinator.finishLoading(at: now)
        writer.log.debug(
            "loaded a coordinator",
            metadata: [
                "partition": "\(hosted.id)", "records": .init(hosted.replica.highWatermark),
                "milliseconds": .init((writer.loop.now - beginning).milliseconds),
            ])
        loadEnded(coordinator.machine)
        settle()
        for command in deferredCommands { send(command) }
        deferredCommands.removeAll()
    }
}
