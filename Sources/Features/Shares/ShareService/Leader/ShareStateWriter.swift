import BrokerCore
import BugInjection
import Bytes
import KafkaMessages
import KafkaProtocol
import LogStorage
import MartletConfiguration
import MartletLogging
import Partitions
import Replication
import Runtime
import ShareDelivery

/// Claims the state of a share partition at the group's coordinator, and stores it there: at most once a tick, and again after a failure.
struct ShareStateWriter {
    /// Writes are numbered by `SharePartitionValue.sequence`.
    struct Progress {
        /// The last value that was sent or loaded, without its ranges.
        fileprivate var value = SharePartitionValue()
        /// Where the group begins if it has no state. It is chosen once, however long the coordinator is away.
        fileprivate var firstOffset: Int64?
        fileprivate var revision = 0
        /// The write that has all changes so far, and the one that new deliveries wait for.
        fileprivate var needed: (changes: Int64, claim: Int64) = (0, 0)
        fileprivate var stored: Int64 = 0
        fileprivate var underWay = 0
        /// Whether a claim, a timer or the end of the tick comes before the next write.
        fileprivate var isHeld = false
        fileprivate var waiters: [(sequence: Int64, deadline: Int64, then: (ErrorCode) -> Void)] = []
        fileprivate(set) var lastWrite: Int64 = 0
        /// Whether the claim has failed because the group is of another kind.
        fileprivate(set) var isOfOtherKind = false
        /// Nothing is delivered while acknowledgements cannot be stored.
        fileprivate(set) var isFailing = false
    }

    private static var maximumUnderWay: Int { Threshold.shareStateWrites.isSmall ? 1 : 4 }
    private static let retryDelay = Interval.milliseconds(100)
    /// Large states are written at no more than this rate.
    private static var bytesPerMillisecond: Int { Threshold.shareStateWrites.isSmall ? 16 : 4 << 10 }

    let partition: SharePartition

    private var environment: ShareEnvironment { partition.environment }
    private var log: ReplicaLeaderLog { ReplicaLeaderLog(partition.hosted) }

    var isIdle: Bool { !partition.storage.isHeld && partition.storage.stored >= partition.storage.needed.changes }

    var snapshot: SharePartitionValue? {
        guard let records = partition.records else { return nil }
        var value = partition.storage.value
        records.store(in: &value, now: partition.now, wall: environment.loop.wallClockMs)
        value.logHistory = ShareLogHistory(of: log, below: records.nextOffset)
        return value
    }

    // MARK: Loading

    /// Tries until it succeeds, as long as fetches come.
    func load(createsGroup: Bool) {
        guard !partition.isClosed, partition.records == nil, !exchange(&partition.storage.isHeld, with: true) else {
            return
        }
        findFirstOffset { offset in
            partition.storage.firstOffset = offset
            var first = SharePartitionValue(startingAt: offset, logHistory: ShareLogHistory(of: log, below: offset))
            first.leaderEpoch = log.leaderEpoch.rawValue
            environment.router.send(
                createsGroup ? .createAndClaim : .claim, partition.group, partition.hosted.key, first.payload
            ) { result in
                partition.storage.isOfOtherKind = createsGroup && result.error == .groupIdNotFound
                guard !partition.isClosed, !adopt(result) else { return }
                if partition.storage.isOfOtherKind { partition.wakeAllFetches() }
                hold(for: result.error == .groupIdNotFound ? .seconds(1) : Self.retryDelay) {
                    if !partition.contenders.isEmpty { load(createsGroup: createsGroup) }
                }
            }
        }
    }

    private func findFirstOffset(then: @escaping (Int64) -> Void) {
        if let chosen = partition.storage.firstOffset { return then(chosen) }
        let (hosted, end) = (partition.hosted, partition.end)
        switch partition.rules.start {
        case .earliest: then(hosted.log.logStartOffset)
        case .latest: then(end)
        case .byDuration(let age):
            hosted.consult(hosted.log.offset(forTimestamp: max(environment.loop.wallClockMs - age, 0))) { outcome in
                if case .success(let place) = outcome {
                    then(min(place?.offset ?? end, end))
                } else {
                    hold(for: Self.retryDelay) {}
                }
            }
        }
    }

    private func adopt(_ result: ShareStateResult) -> Bool {
        guard var value = result.state,
            var records = try? InFlightRecords(value, now: partition.now, wall: environment.loop.wallClockMs)
        else {
            if result.error == .none {
                warn("a stored state of a share group cannot be read: reset the group's offsets", .corruptMessage)
            } else if result.error == .fencedLeaderEpoch {
                warn("the state of a share group belongs to a newer leader: it gets no records here", result.error)
            }
            return false
        }
        rewindIfLogHasDiverged(&records, from: value.effectiveLogHistory)
        value.ranges = []
        (partition.records, partition.storage.value, partition.storage.isHeld) = (records, value, false)
        partition.settle()
        return true
    }

    /// One check for each claim is enough. A leader never truncates committed records, and a new leader epoch closes the partition.
    private func rewindIfLogHasDiverged(_ records: inout InFlightRecords, from history: ShareLogHistory) {
        guard let offset = history.divergingOffset(in: log) else { return }
        environment.log.logger.warning(
            "the log has lost records that a share group had reached: the group goes back to deliver the new ones",
            metadata: [
                "group": "\(partition.group)", "partition": "\(partition.hosted.id)",
                "from": .init(records.nextOffset), "to": .init(offset),
            ])
        records.rewind(to: offset)
    }

    // MARK: Writing

    func storeChanges() {
        guard let revision = partition.records?.revision,
            revision != exchange(&partition.storage.revision, with: revision)
        else { return }
        requestWrite()
    }

    /// Only a write shows that no other leader has claimed the state: the coordinator may be deposed too.
    func checkClaim() {
        guard partition.records != nil else { return }
        requestWrite()
        partition.storage.needed.claim = partition.storage.needed.changes
    }

    func whenStored(_ then: @escaping (ErrorCode) -> Void) {
        storeChanges()
        wait(for: partition.storage.needed.changes, then)
    }

    func whenClaimIsChecked(_ then: @escaping (ErrorCode) -> Void) { wait(for: partition.storage.needed.claim, then) }

    func failOverdueWaiters() {
        guard let oldest = partition.storage.waiters.first, oldest.deadline <= partition.now else { return }
        partition.storage.isFailing = true
        warn("the state of a share group cannot be stored: it gets no records meanwhile", .requestTimedOut)
        finishWaiters(.coordinatorNotAvailable) { _, deadline in deadline <= partition.now }
    }

    func failAllWaiters() { finishWaiters(.notLeaderOrFollower) { _, _ in true } }

    private func wait(for sequence: Int64, _ then: @escaping (ErrorCode) -> Void) {
        guard !partition.isClosed, sequence > partition.storage.stored else {
            return then(partition.isClosed ? .notLeaderOrFollower : .none)
        }
        partition.storage.waiters.append((sequence, partition.now + environment.settings.writeTimeout, then))
    }

    private func requestWrite() {
        partition.storage.needed.changes = partition.storage.value.sequence + 1
        scheduleWrite()
    }

    private func scheduleWrite() {
        guard partition.storage.needed.changes > partition.storage.value.sequence,
            partition.storage.underWay < Self.maximumUnderWay,
            !exchange(&partition.storage.isHeld, with: true)
        else { return }
        if partition.storage.isFailing {
            hold(for: Self.retryDelay, then: write)
        } else {
            environment.writer.beforeWrites(write)
        }
    }

    private func write() {
        partition.storage.value.sequence += 1
        guard let value = snapshot else { return }
        partition.storage.underWay += 1
        partition.storage.lastWrite = partition.now
        let pause = Int64(value.ranges.count / Self.bytesPerMillisecond)
        if pause > 0 { hold(for: .milliseconds(pause), then: scheduleWrite) } else { partition.storage.isHeld = false }
        environment.router.send(.write, partition.group, partition.hosted.key, value.payload) {
            [sequence = value.sequence] in written(sequence, $0.error)
        }
    }

    private func written(_ sequence: Int64, _ error: ErrorCode) {
        partition.storage.underWay -= 1
        guard error != .fencedStateEpoch, !partition.isClosed else { return partition.close() }
        guard sequence > partition.storage.stored else { return scheduleWrite() }
        let wasFailing = exchange(&partition.storage.isFailing, with: error != .none)
        guard error == .none else { return requestWrite() }
        partition.storage.stored = sequence
        scheduleWrite()
        finishWaiters(.none) { awaited, _ in awaited <= sequence }
        if wasFailing { partition.settle() }
    }

    private func finishWaiters(_ error: ErrorCode, where isDue: (_ sequence: Int64, _ deadline: Int64) -> Bool) {
        let all = partition.storage.waiters
        partition.storage.waiters = all.filter { !isDue($0.sequence, $0.deadline) }
        for waiter in all where isDue(waiter.sequence, waiter.deadline) { waiter.then(error) }
    }

    private func hold(for pause: Interval, then: @escaping () -> Void) {
        partition.storage.isHeld = true
        environment.loop.schedule(after: pause) {
            partition.storage.isHeld = false
            then()
        }
    }

    private func warn(_ message: String, _ error: ErrorCode) {
        environment.log.warning(
            message, at: partition.now,
            metadata: ["group": "\(partition.group)", "partition": "\(partition.hosted.id)", "error": "\(error)"])
    }
}
