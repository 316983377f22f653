import MartletClient

/// Answers the barriers of one lane, for all tasks of this worker together.
///
/// Flink and Samza send each task's watermark to all tasks behind it, and Flink ignores a task that has called itself idle.
/// Here an idle task can be down while the others go on, and its partition fills up meanwhile. Only the brokers know that.
final class BarrierRounds {
    private struct Round {
        let requests: [(assigned: AssignedTask, barrier: Barrier)]
        let waiting: Task<Void, any Error>
        let ends: Shared<[TopicPartition: Int64]?>
    }

    let subtopology: Int
    private let lane: Int
    private let backlog: GroupBacklog
    private let inputDelay: Duration
    private var round: Round?

    /// - Parameters:
    ///   - lane: its index in the subtopology.
    ///   - backlog: that of the lane's upstream topics.
    init(subtopology: Int, lane: Int, backlog: GroupBacklog, inputDelay: Duration) {
        self.subtopology = subtopology
        self.lane = lane
        self.backlog = backlog
        self.inputDelay = inputDelay
    }

    deinit { round?.waiting.cancel() }

    var isUnderWay: Bool { round != nil }

    /// Starts a round if a task asks for one. One that is under way has begun too early for that task.
    func startRound(for tasks: @autoclosure () -> [AssignedTask]) {
        guard round == nil else { return }
        let requests = tasks().compactMap { assigned in
            assigned.task.lanes[lane].takeRequest().map { (assigned: assigned, barrier: $0) }
        }
        guard !requests.isEmpty else { return }
        let partitions = requests.flatMap { awaitedInputs(of: $0.assigned.task).map(\.partition) }
        let delay = requests.contains(where: \.barrier.isDelayed) ? inputDelay : .zero
        let ends = Shared<[TopicPartition: Int64]?>(nil)
        let waiting = Task { [backlog] in
            try await Task.sleep(for: delay)
            try await backlog.waitUntilProcessed()
            let found = try await backlog.waitForEnds(of: partitions)
            ends.withLock { $0 = found }
        }
        round = Round(requests: requests, waiting: waiting, ends: ends)
    }

    /// If the round's wait is over, it answers the barriers, and returns their tasks.
    func finishRound() -> [AssignedTask] {
        guard let round, let ends = round.ends.withLock({ $0 }) else { return [] }
        for (assigned, barrier) in round.requests {
            let inputs = awaitedInputs(of: assigned.task)
            barrier.ends = Dictionary(uniqueKeysWithValues: inputs.map { ($0.source, ends[$0.partition, default: 0]) })
        }
        self.round = nil
        return round.requests.map(\.assigned)
    }

    private func awaitedInputs(of task: StreamTask) -> [TaskInput] {
        let awaited = task.lanes[lane].plan.awaited
        return task.inputs.filter { awaited.contains($0.source) }
    }
}
