import MartletClient
import MartletClocks

/// Decides in which order a task takes the records of some of its inputs, and when it may take them.
///
/// The order is the same for any timing: the inputs, and the senders behind a repartition topic, are merged by their times.
/// The lane of a table comes before the lanes that are joined with it.
///
/// A record may be taken once no record that was written before it is still on its way. A quiet partition does not say that, so
/// the lane asks the brokers with a `Barrier`. It does so for a batch of records at a time:
///
/// 1. It notes how far each input reaches. That is the batch's *goal*.
/// 2. It waits for a barrier, and moves all records before that into the buffers. Older records than the noted ones are among them.
/// 3. If it has tables, it waits until their lanes have processed all before a second barrier.
/// 4. It takes the earliest record, until each input has reached its goal.
///
/// A batch is not stored. After a crash, a rebalance or an aborted transaction, the next one does its work.
final class Lane {
    enum Step {
        /// The input's first fetched record.
        case process(TaskInput)
        /// Move the input's first fetched record into its buffer.
        case buffer(TaskInput)
        /// Process the first record of the input's buffer.
        case release(TaskInput)
    }

    private enum State {
        case idle
        /// The records that were fetched before the batch go into the buffers, so that they count for its goal.
        case filling
        case collecting(Barrier)
        case awaitingTables(Barrier)
        case processing
    }

    /// An input's share of the batch.
    private struct Share {
        let input: TaskInput
        /// For a buffer, the last sender's time to take. Otherwise the offset before which all records are taken.
        var goal: Int64 = 0
        /// The records from this offset on belong to a later batch.
        var end: Int64 = 0
        /// For a buffer: the records before it are processed when the goal is reached.
        var position: LogPosition?
    }

    /// An input is caught up, and yet has not reached its end. Either a transaction is open, or the end has fallen.
    private struct Shortfall {
        /// In milliseconds since 1970.
        let since: Int64
        /// Tells whether the end has fallen.
        var check: Barrier?
    }

    /// An end falls in an unclean election, and the former one might never be reached. So a lane asks again after this time.
    private static let longestWaitForEndMs: Int64 = 10_000

    let plan: LanePlan
    private let tables: [TaskInput]
    private var shares: [Share]
    private var state = State.idle
    private var request: Barrier?
    /// The highest time by which a record has come first.
    private var latestRank: Int64 = 0
    private var shortfall: Shortfall?

    /// - Parameter inputs: all of the task's.
    init(plan: LanePlan, inputs: [TaskInput]) {
        self.plan = plan
        shares = inputs.filter { plan.sources.contains($0.source) }.map { Share(input: $0) }
        tables = inputs.filter { plan.earlierSources.contains($0.source) }
    }

    /// Whether no record is known to wait.
    var isDrained: Bool { shares.allSatisfy { $0.input.isCaughtUp && $0.input.unprocessedPosition == nil } }

    /// Returns the barrier that the lane waits for, once.
    func takeRequest() -> Barrier? { request.take() }

    func rollBack() {
        state = .idle
        request = nil
        shortfall = nil
    }

    /// Returns nil if the lane has to wait. The caller has to make the step before it asks again.
    func nextStep(at time: TaskTime) throws -> Step? {
        guard plan.needsBarriers else { return nextStepWithoutBarriers(at: time) }
        while true {
            switch state {
            case .idle:
                guard try hasRecords() else { return nil }
                for index in shares.indices { shares[index].end = shares[index].input.fetchedOffset }
                state = .filling
            case .filling:
                if let step = nextStepToFillBuffers() { return step }
                setGoals()
            case .collecting(let barrier):
                for index in shares.indices { shares[index].end = barrier.ends?[shares[index].input.source] ?? .max }
                if let step = nextStepToFillBuffers() { return step }
                guard barrier.ends != nil else { return nil }
                if let share = shares.first(where: { $0.input.buffer != nil && $0.input.readOffset < $0.end }) {
                    return try wait(for: share.input, toReach: share.end, at: time)
                }
                awaitTables(isDelayed: false)
            case .awaitingTables(let barrier):
                guard let ends = barrier.ends else { return nil }
                if let table = tables.first(where: { $0.processedOffset < ends[$0.source, default: 0] }) {
                    return try wait(for: table, toReach: ends[table.source, default: 0], at: time)
                }
                state = .processing
            case .processing:
                if let share = shares.first(where: Self.awaitsFetch) {
                    return try wait(for: share.input, toReach: share.end, at: time)
                }
                shortfall = nil
                if let step = try nextStepOfBatch(at: time) { return step }
                for share in shares { try share.input.buffer?.release(upTo: share.position) }
                state = .idle
            }
        }
    }

    /// For a single input, or for several whose order affects no state.
    private func nextStepWithoutBarriers(at time: TaskTime) -> Step? {
        var earliest: (input: TaskInput, time: Int64)?
        for share in shares {
            guard let timestamp = share.input.first?.timestampMs else {
                if share.input.isCaughtUp { continue }
                return nil
            }
            let rank = rank(of: timestamp, at: time)
            if earliest.map({ rank < $0.time }) ?? true { earliest = (input: share.input, time: rank) }
        }
        guard let earliest else { return nil }
        latestRank = max(latestRank, earliest.time)
        return .process(earliest.input)
    }

    /// A record from the future must not hold up those behind it, while the other inputs make them late.
    private func rank(of timestamp: Int64, at time: TaskTime) -> Int64 {
        time.leapsIntoFuture(timestamp, from: latestRank) ? 0 : timestamp
    }

    // MARK: The phases of a batch

    private func hasRecords() throws -> Bool {
        try shares.contains { try $0.input.unprocessedPosition != nil || $0.input.buffer?.firstTime() != nil }
    }

    private func nextStepToFillBuffers() -> Step? {
        for share in shares where share.input.buffer != nil {
            if let record = share.input.first, record.offset < share.end { return .buffer(share.input) }
        }
        return nil
    }

    private func setGoals() {
        shortfall = nil
        for index in shares.indices {
            let input = shares[index].input
            // The goal includes what is not fetched yet, so that one barrier does for a whole backlog.
            shares[index].goal = input.buffer?.latestTime ?? input.fetchedOffset + (input.lag ?? 0)
            shares[index].position = input.buffer?.nextPosition
        }
        if shares.count == 1, shares[0].input.buffer == nil {
            shares[0].end = shares[0].goal
            awaitTables(isDelayed: true)
        } else {
            state = .collecting(requestBarrier(isDelayed: true))
        }
    }

    private func awaitTables(isDelayed: Bool) {
        shortfall = nil
        let mustWait = !tables.isEmpty && !PlantedStreamBug.joinDoesNotWaitForTable.isOn
        state = mustWait ? .awaitingTables(requestBarrier(isDelayed: isDelayed)) : .processing
    }

    private func requestBarrier(isDelayed: Bool) -> Barrier {
        let barrier = Barrier(isDelayed: isDelayed)
        request = barrier
        return barrier
    }

    private static func awaitsFetch(_ share: Share) -> Bool {
        share.input.buffer == nil && share.input.first == nil && share.input.fetchedOffset < share.end
    }

    /// Returns nil if all inputs have reached their goals. Of records with the same time, that of the first input comes first.
    private func nextStepOfBatch(at time: TaskTime) throws -> Step? {
        var earliest: (step: Step, time: Int64)?
        var isBeforeGoal = false
        for share in shares {
            let candidate: (step: Step, time: Int64)
            if let buffer = share.input.buffer {
                guard let senderTime = try buffer.firstTime() else { continue }
                candidate = (step: .release(share.input), time: senderTime)
                if senderTime <= share.goal { isBeforeGoal = true }
            } else {
                guard let record = share.input.first, record.offset < share.end else { continue }
                candidate = (step: .process(share.input), time: rank(of: record.timestampMs, at: time))
                if record.offset < share.goal { isBeforeGoal = true }
            }
            if earliest.map({ candidate.time < $0.time }) ?? true { earliest = candidate }
        }
        guard isBeforeGoal, let earliest else { return nil }
        latestRank = max(latestRank, earliest.time)
        return earliest.step
    }

    /// Returns nil, or the first step of a new batch if the end has fallen.
    ///
    /// An end that has risen must not replace the former one. If the long transactions of several producers overlap, a reader of
    /// committed records never reaches a recent end.
    private func wait(for input: TaskInput, toReach end: Int64, at time: TaskTime) throws -> Step? {
        guard input.isCaughtUp, input.fetchedOffset < end else {
            shortfall = nil
            return nil
        }
        if let ends = shortfall?.check?.ends {
            guard ends[input.source, default: 0] >= end else {
                rollBack()
                return try nextStep(at: time)
            }
            shortfall = nil
        }
        var current = shortfall ?? Shortfall(since: time.wallTime.timestamp)
        if current.check == nil, time.wallTime.timestamp - current.since > Self.longestWaitForEndMs {
            current.check = requestBarrier(isDelayed: false)
        }
        shortfall = current
        return nil
    }
}
