import MartletBugInjection
import MartletBytes
import MartletCoordination
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletPartitions
import MartletRecords
import MartletReplication
import MartletRuntime

/// A coordinator with the partition in which its state is stored. Both belong to the same shard.
///
/// A command changes the state in memory at once. Its records are appended at the end of the tick, and its response is
/// held back until they are committed. If they cannot be stored, the decision is undone. So a crash loses only
/// decisions that no client has seen, and the next leader loads the others from the partition.
///
/// The path of a command is inlinable, so that it is specialized for each machine.
@usableFromInline package final class LocalCoordinator<Machine: CoordinatorMachine> {
    @usableFromInline package typealias Response = Result<Machine.Reply, CoordinatorFailure>

    @usableFromInline enum Phase {
        /// The partition is being read, or what was read is not committed yet. Calls fail with `loading`.
        case loading
        case running
        /// This broker does not lead the partition any more. Calls fail with `notHere`.
        case ended
    }

    /// The pending completions, by the numbers of their reply tokens.
    @usableFromInline struct PendingCalls {
        @usableFromInline var waiting: [UInt64: (Response) -> Void] = [:]
        @usableFromInline var newest: UInt64 = 0

        @inlinable mutating func add(_ completion: @escaping (Response) -> Void) -> ReplyToken {
            newest += 1
            waiting[newest] = completion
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
    private var failures = LogLimiter(interval: .seconds(10))
    /// Runs once: with the state machine when it is loaded, or with nil if the coordinator ended before that.
    private let loadEnded: (Machine?) -> Void
    private var alarm: (deadline: MonotonicTime, token: DeadlineToken)?

    init(
        _ machine: Machine, partition hosted: HostedPartition, writer: PartitionWriter,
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
                let recordBytes = Machine.boundsItsRecords ? Int.max : hosted.appender.maximumBatchSize - 128
                // A decision is one batch, which has to fit into a segment.
                let batchBytes = min(hosted.log.configuration.segmentBytes, BatchBuilder.maximumSize)
                return CoordinatorLimits(record: recordBytes, decision: batchBytes - RecordBatchHeader.size)
            },
            ids: { UUID.random(using: &random) })
    }

    package var isRunning: Bool { phase == .running }

    /// The present state, including decisions that are not committed yet. nil unless the coordinator is running.
    package var machine: Machine? { phase == .running ? coordinator.machine : nil }

    @usableFromInline var now: CoordinatorTime {
        CoordinatorTime(clock: writer.loop.now, wall: writer.loop.wallTime, expiry: writer.loop.expiryTime)
    }

    // MARK: Commands

    /// Submits a command to the state machine. `completion` runs once, when the decisions that the response depends on
    /// are committed.
    @inlinable package func call(_ command: Machine.Command, _ completion: @escaping (Response) -> Void) {
        switch phase {
        case .loading: completion(.failure(.loading))
        case .ended: completion(.failure(.notHere))
        case .running:
            let token = pendingCalls.add(completion)
            coordinator.handle(command, from: token, at: now)
            carryOutEffects()
        }
    }

    /// Reads the state without the cost of a command. Returns nil unless the coordinator runs and all its decisions are
    /// committed.
    @inlinable package func readCommitted<Value>(_ read: (Machine) -> Value) -> Value? {
        guard case .running = phase, coordinator.isCommitted else { return nil }
        return read(coordinator.machine)
    }

    /// Submits a command that needs no response. While the state is loading, the command waits.
    package func send(_ command: Machine.Command) {
        switch phase {
        case .loading: deferredCommands.append(command)
        case .ended: break
        case .running:
            // The tokens of calls begin at 1, so a response to this one is dropped.
            coordinator.handle(command, from: ReplyToken(0), at: now)
            carryOutEffects()
        }
    }

    /// Has new records appended in this tick, sends the responses that are ready, and sets the timer for the next
    /// deadline. Called after each input to `coordinator`.
    @inlinable func carryOutEffects() {
        if coordinator.hasRecords, !isAppendDue { scheduleAppend() }
        for reply in coordinator.takeResponses() {
            let completion = pendingCalls.waiting.removeValue(forKey: reply.token.number)
            completion?(reply.outcome)
        }
        if case .running = phase, let deadline = coordinator.nextDeadline { setAlarm(deadline) }
    }

    @usableFromInline func scheduleAppend() {
        isAppendDue = true
        writer.beforeWrites(appendDecisions)
    }

    /// Wakes the machine no later than `deadline`. An earlier timer is kept,
    /// and sets the next one when it fires. So a heartbeat that postpones a deadline costs no new timer.
    @usableFromInline func setAlarm(_ deadline: MonotonicTime) {
        if let alarm {
            guard deadline < alarm.deadline else { return }
            writer.loop.cancel(alarm.token)
        }
        let token = writer.loop.schedule(at: deadline) { [weak self] in self?.wake() }
        alarm = (deadline, token)
    }

    private func wake() {
        alarm = nil
        guard phase == .running else { return }
        coordinator.wake(at: now)
        carryOutEffects()
    }

    /// Fails all waiting calls, because this broker has ceased to lead. The next leader may still commit their records.
    func end() {
        if phase == .loading { loadEnded(nil) }
        phase = .ended
        if let alarm { writer.loop.cancel(alarm.token) }
        let waiting = pendingCalls.waiting
        pendingCalls.waiting.removeAll()
        if PlantedBug.waiterForgottenAtStop.isOn { return }
        for completion in waiting.values { completion(.failure(.notHere)) }
    }

    // MARK: Writing

    /// Stages the records of the decisions so far. Call it only before the writes of a tick: see
    /// `PartitionWriter.beforeWrites`.
    package func appendDecisions() {
        isAppendDue = false
        // The records of one decision are always one batch, even if it is larger than the topic accepts from clients.
        let size = hosted.appender.maximumBatchSize - RecordBatchHeader.size
        while phase == .running, coordinator.hasRecords {
            let decided = coordinator.takeRecords(upTo: size)
            let version = decided.version
            guard let batch = decided.batch(at: writer.loop.wallTime.timestamp) else {
                fail(version)
                return
            }
            let isStaged = writer.append(batch, to: hosted) { [self] in acknowledged(version, outcome: $0) }
            guard isStaged else {
                fail(version)
                return
            }
            if PlantedBug.decisionAcknowledgedBeforeSync.isOn { acknowledged(version, outcome: .committed) }
        }
    }

    private func acknowledged(_ version: StateVersion, outcome: Acknowledgement.Outcome) {
        guard phase == .running else { return }
        switch outcome {
        case .committed:
            coordinator.committed(version, at: now)
            carryOutEffects()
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
        carryOutEffects()
    }

    // MARK: Loading

    /// Reads the partition from its start. The coordinator runs when all of it is committed.
    func load() {
        // The disk may have changed batches since they were verified, and the whole state is built from them.
        hosted.log.forgetVerification()
        load(from: hosted.log.logStartOffset)
    }

    private func load(from offset: Int64) {
        guard phase == .loading else { return }
        let end = hosted.log.writtenOffset
        let read = hosted.log.read(from: offset, maximumBytes: LoadedRecords<Machine.Record>.windowBytes, upTo: end)
        hosted.runQuery(read) { [weak self] outcome in
            guard let self, phase == .loading else { return }
            switch outcome {
            case .success(.bytes(let read)): decode(read)
            case .success(.empty): runWhenCommitted(upTo: offset)
            case .success(.offsetOutOfRange): load(from: hosted.log.logStartOffset)
            case .success(.corrupt(let offsets)):
                // The load waits while another replica may have the records, and skips them if none is expected to.
                let isRepairExpected = hosted.repair.report(offsets)
                if isRepairExpected {
                    writer.loop.schedule(after: .milliseconds(100)) { [weak self] in self?.load(from: offset) }
                } else {
                    load(from: offsets.upperBound)
                }
            case .failure(let error) where error.isMissing:
                hosted.repair.reportBadFile(at: offset)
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
        writer.loop.run(on: writer.pool, job: { LoadedRecords<Machine.Record>(read) }) { [weak self] loaded in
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

    /// Starts to serve once all that was loaded is committed.
    ///
    /// The load reads to the log's end, since a new leader's high watermark may be behind what its predecessor has
    /// acknowledged. But the end may also have records that are not committed. Without the wait:
    ///
    /// 1. Leader A appends a group's offset, and dies. Of its followers B and C, only B has the record.
    /// 2. B becomes leader, loads the offset, and returns it to a consumer.
    /// 3. B dies and C becomes leader. The offset that the consumer has seen is gone.
    private func runWhenCommitted(upTo offset: Int64) {
        if hosted.replica.highWatermark >= offset {
            run()
            return
        }
        let token = writer.token { [self] outcome in
            if phase == .loading, case .committed = outcome { run() }
        }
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
        carryOutEffects()
        for command in deferredCommands { send(command) }
        deferredCommands.removeAll()
    }
}
