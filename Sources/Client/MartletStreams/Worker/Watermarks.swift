import MartletClient

/// Advances the watermarks of this worker's tasks in one subtopology that reads a repartition topic.
///
/// A round notes the stream times, waits until the group has processed its present backlog, and then makes those times the
/// watermarks. Closing windows by the stream time itself would lose records:
///
/// 1. After an outage, input partitions 0 and 1 each have the records of 9:00 to 10:00.
/// 2. Task 0 is first to write its records to the repartition topic, so the stream time behind it reaches 10:00.
/// 3. All records of task 1 are late.
///
/// A round is not stored. After a crash, a rebalance or an aborted transaction, the next one does its work.
final class Watermarks {
    private struct Round {
        let targets: [(assigned: AssignedTask, times: [Int64])]
        let waiting: Task<Void, any Error>
        let isComplete: Shared<Bool>
    }

    private let backlog: GroupBacklog
    private var round: Round?

    init(backlog: GroupBacklog) { self.backlog = backlog }

    deinit { round?.waiting.cancel() }

    /// Starts a round, unless one is under way or all watermarks have reached their stream times.
    func startRound(for tasks: [AssignedTask]) {
        guard round == nil else { return }
        let behind = tasks.filter { $0.task.stores.contains { $0.watermark < $0.streamTime } }
        guard !behind.isEmpty else { return }
        let targets = behind.map { (assigned: $0, times: $0.task.stores.map(\.streamTime)) }
        let isComplete = Shared(false)
        let waiting = Task { [backlog] in
            try await backlog.waitUntilProcessed()
            isComplete.withLock { $0 = true }
        }
        round = Round(targets: targets, waiting: waiting, isComplete: isComplete)
    }

    /// If the round's wait is over, it gives the tasks their watermarks and returns true.
    func finishRound() -> Bool {
        guard let round, round.isComplete.withLock({ $0 }) else { return false }
        for (assigned, times) in round.targets { assigned.task.advanceWatermarks(to: times) }
        self.round = nil
        return true
    }
}
