import MartletAdmin
import MartletClient
import MartletCollections

/// The work of one member of the group: it follows the assignment, feeds the tasks, and commits for all of them together.
///
/// Results wait in memory until the commit, so a transaction is open only while they are written.
final class WorkerSession {
    private struct TaskID: Hashable {
        let subtopology: Int
        let partition: Int
    }

    /// A task with something to commit.
    private struct Change {
        let assigned: AssignedTask
        let positions: [TopicPartition: LogPosition]
    }

    private static let maximumRestorations = 4
    /// The longest wait for records. The end of a restoration and a call of `finish` are noticed after it.
    private static let longestWait = Duration.milliseconds(100)
    /// The longest wait for records while a task waits for a barrier, whose answer causes no event.
    private static let longestWaitForBarrier = Duration.milliseconds(10)
    /// After a crash, the changelogs are read again from the last save.
    private static let saveInterval = Duration.seconds(30)

    private let plan: TopologyPlan
    private let subtopologies: [TopologyPlan.Subtopology]
    private var layout: TopicLayout
    private let database: StateDatabase
    private let client: KafkaClient
    private let consumer: KafkaConsumer
    private let committer: Committer
    private let commitLimit: CommitLimit
    private let configuration: StreamsApplication.Configuration
    private let subtopologyOfTopic: [String: Int]
    private(set) var hasCommitted = false
    private var tasks: [TaskID: AssignedTask] = [:]
    /// One for each lane that needs barriers.
    private var barrierRounds: [BarrierRounds] = []
    /// No task runs before the stores of the first assignment are verified. So a changed topology commits nothing.
    private var hasVerifiedStores = false
    /// The tasks that may have work, in the order of their turns.
    private var pending = Deque<AssignedTask>()
    private var nextCommit = ContinuousClock.now
    /// Those that were committed since the last warning.
    private var lateRecordCount = 0
    private var futureRecordCount = 0
    private var nextWarning = ContinuousClock.now
    private var nextSave = ContinuousClock.now + saveInterval

    init(
        plan: TopologyPlan, layout: TopicLayout, database: StateDatabase, client: KafkaClient, consumer: KafkaConsumer,
        committer: Committer, commitLimit: CommitLimit, configuration: StreamsApplication.Configuration
    ) {
        self.plan = plan
        self.layout = layout
        self.database = database
        self.client = client
        self.consumer = consumer
        self.committer = committer
        self.commitLimit = commitLimit
        self.configuration = configuration
        subtopologies = plan.subtopologies
        subtopologyOfTopic = Dictionary(
            uniqueKeysWithValues: subtopologies.enumerated().flatMap { index, subtopology in
                subtopology.sources.map { (plan.sources[$0].topic, index) }
            })
        for (index, subtopology) in subtopologies.enumerated() {
            for (laneIndex, lane) in subtopology.lanes.enumerated() where lane.needsBarriers {
                barrierRounds.append(
                    BarrierRounds(
                        subtopology: index, lane: laneIndex, backlog: backlog(of: lane),
                        inputDelay: configuration.inputDelay))
            }
        }
    }

    private var runningTasks: [AssignedTask] { tasks.values.filter(\.isRunning) }
    private var uncommittedBytes: Int { tasks.values.reduce(0) { $0 + $1.task.uncommittedBytes } }
    private var inputLimit: Int { client.configuration.consumer.partitionFetchBytes }

    func run(on worker: isolated Worker, until isFinished: () -> Bool) async throws {
        do {
            // Each round reads an event. So a rebalance is noticed after one commit interval, however slow the records are.
            while !isFinished() {
                try advanceRestorations(on: worker)
                let wait = barrierRounds.contains(where: \.isUnderWay) ? Self.longestWaitForBarrier : Self.longestWait
                let deadline = pending.isEmpty ? min(nextCommit, .now + wait) : .now
                if let event = try await consumer.nextEvent(until: deadline) { try await handle(event) }
                finishBarrierRounds()
                let isDone = try await processPendingTasks()
                startBarrierRounds()
                guard !isDone || .now >= nextCommit else { continue }
                try await commit()
                // Timers of the wall clock, and inputs that have caught up, cause no event.
                for assigned in runningTasks { schedule(assigned) }
            }
            try await commit()
        } catch {
            try? await close(Array(tasks.keys))
            throw error
        }
        try await close(Array(tasks.keys))
    }

    /// The partitions of a store whose tasks run here.
    func runningStores(_ index: Int) -> [PartitionStore] { runningTasks.compactMap { $0.task.findStore(index) } }

    func runsPartition(ofKey key: [UInt8], inStore index: Int) -> Bool {
        guard let subtopology = subtopologies.firstIndex(where: { $0.stores.contains(index) }) else { return false }
        let partition = client.configuration.producer.partitioner.partition(
            ofKey: key, partitionCount: layout.partitionCounts[subtopology])
        return tasks[TaskID(subtopology: subtopology, partition: partition)]?.isRunning == true
    }

    // MARK: The assignment

    private func handle(_ event: ConsumerEvent) async throws {
        switch event {
        case .records(let batch):
            guard let assigned = taskID(of: batch.topicPartition).flatMap({ tasks[$0] }) else { return }
            try add(batch, to: assigned)
            schedule(assigned)
        case .assigned(let partitions):
            try await openTasks(of: partitions)
        case .revoked(let partitions):
            try await commit()
            try await giveUp(partitions)
        case .lost(let partitions):
            try await giveUp(partitions)
        case .offsetReset:
            // It does not matter after retention. If the log has become shorter, `add` or the next commit notices that.
            break
        }
    }

    private func taskID(of partition: TopicPartition) -> TaskID? {
        subtopologyOfTopic[partition.topic].map { TaskID(subtopology: $0, partition: partition.partition) }
    }

    /// With the consumer protocol, the inputs of a task may come and go one by one. An input is paused while it is alone.
    private func openTasks(of partitions: [TopicPartition]) async throws {
        try await consumer.pause(partitions)
        try await layout.refreshChangelogs()
        let assignment = Set(consumer.assignment)
        for id in Set(partitions.compactMap(taskID)) {
            let subtopology = subtopologies[id.subtopology]
            let partitionCount = layout.partitionCounts[id.subtopology]
            guard id.partition < partitionCount else { throw TopicLayout.growth(of: "an input topic") }
            let inputs = subtopology.sources.map { TopicPartition(plan.sources[$0].topic, id.partition) }
            guard assignment.isSuperset(of: inputs) else { continue }
            let settings = StreamTask.Settings(
                errorPolicy: configuration.errorPolicy, latePolicy: configuration.latePolicy,
                producer: client.configuration.producer, maximumTimeAhead: configuration.maximumTimeAhead,
                partitionCount: partitionCount)
            let task = try StreamTask(of: subtopology, partition: id.partition, plan: plan, settings: settings) {
                index, sortsDueKeys in
                guard let changelog = layout.changelogs[index] else {
                    preconditionFailure("each store has a changelog")
                }
                return try PartitionStore(
                    changelog: changelog, partition: id.partition, database: database, sortsDueKeys: sortsDueKeys)
            }
            let assigned = AssignedTask(task)
            assigned.needsFirstCommit = plan.sources.contains { $0.repartitioning?.stores != nil }
            tasks[id] = assigned
            assigned.updateThrottles(of: consumer, limit: inputLimit)
            try await consumer.resume(inputs)
        }
    }

    private func giveUp(_ partitions: [TopicPartition]) async throws {
        let ids = Set(partitions.compactMap(taskID))
        let kept = Set(consumer.assignment)
        for assigned in ids.compactMap({ tasks[$0] }) {
            let remaining = assigned.task.inputs.map(\.partition).filter(kept.contains)
            try await consumer.pause(remaining)
            try await rewind(remaining, of: assigned)
        }
        try await close(Array(ids))
    }

    /// Saves what is committed, so that a task that comes back has little to restore.
    private func close(_ ids: [TaskID]) async throws {
        let closing = ids.compactMap { tasks.removeValue(forKey: $0) }
        for assigned in exchange(&pending, with: []) where !closing.contains(where: { $0 === assigned }) {
            pending.append(assigned)
        }
        for assigned in closing { await assigned.stopRestoring() }
        for assigned in closing {
            assigned.task.rollBack()
            for store in assigned.task.stores { try store.save(emptyingCache: true) }
        }
        try database.sync()
    }

    private func advanceRestorations(on worker: isolated Worker) throws {
        var count = tasks.values.count(where: \.isRestoring)
        if !hasVerifiedStores { hasVerifiedStores = !tasks.isEmpty && tasks.values.allSatisfy(\.isRestored) }
        for assigned in tasks.values {
            switch assigned.state {
            case .waiting where count < Self.maximumRestorations:
                assigned.startRestoring(on: worker, cacheBytes: configuration.cacheBytes / Self.maximumRestorations)
                count += 1
            case .restored where hasVerifiedStores:
                assigned.startRunning()
                schedule(assigned)
            case .failed(let error): throw error
            case .waiting, .restoring, .restored, .running: break
            }
        }
    }

    // MARK: Processing

    private func add(_ batch: ConsumerBatch, to assigned: AssignedTask) throws {
        let partition = batch.topicPartition
        guard let index = assigned.task.inputs.firstIndex(where: { $0.partition == partition }) else { return }
        let expected =
            assigned.task.inputs[index].lastOffset.map { $0 + 1 } ?? assigned.committedPositions[partition]?.offset
        if let expected, batch[0].offset < expected { throw Self.lossOfRecords(in: partition) }
        let size = batch.size / batch.count + 1
        for record in batch { assigned.task.inputs[index].append(record, size: size) }
    }

    /// Ends the session. The next one starts at the committed offset, whose leader epoch shows from where the log differs
    /// (KIP-320).
    private static func lossOfRecords(in partition: TopicPartition) -> KafkaError {
        KafkaError(.transactionAborted, "\(partition) has lost records that were fetched")
    }

    /// The position of each input's first unprocessed record. An input is missing before its first fetch.
    private func positions(of task: StreamTask) -> [TopicPartition: LogPosition] {
        var positions: [TopicPartition: LogPosition] = [:]
        for input in task.inputs {
            positions[input.partition] = input.unprocessedPosition ?? consumer.position(of: input.partition)
        }
        return positions
    }

    private func schedule(_ assigned: AssignedTask) {
        guard !assigned.isPending else { return }
        assigned.isPending = true
        pending.append(assigned)
    }

    /// Returns false if a task has stopped for a commit. Its next turn comes after those of the others.
    private func processPendingTasks() async throws -> Bool {
        var freeBytes = commitLimit.bytes - uncommittedBytes
        while let assigned = pending.popFirst() {
            assigned.isPending = false
            let limit = freeBytes + assigned.task.uncommittedBytes
            let isDone = try await process(assigned, limit: limit)
            assigned.updateThrottles(of: consumer, limit: inputLimit)
            freeBytes = limit - assigned.task.uncommittedBytes
            guard isDone else {
                schedule(assigned)
                return false
            }
        }
        return true
    }

    private func process(_ assigned: AssignedTask, limit: Int) async throws -> Bool {
        let task = assigned.task
        if assigned.committedPositions.count < task.inputs.count {
            assigned.committedPositions.merge(positions(of: task)) { known, _ in known }
        }
        // Only offsets in a transaction fence a former owner. So not even a timer may fire before all are known.
        guard assigned.isRunning, assigned.committedPositions.count == task.inputs.count else { return true }
        for input in task.inputs {
            input.fetchedOffset = consumer.position(of: input.partition)?.offset ?? input.fetchedOffset
            input.lag = consumer.lag(of: input.partition)
        }
        let time = TaskTime(wallTime: currentTime())
        return try await task.process(at: time, limit: limit) { [nextCommit] in .now >= nextCommit }
    }

    // MARK: Barriers

    private func backlog(of lane: LanePlan) -> GroupBacklog {
        let topics = lane.upstream.map { plan.sources[$0].topic }.compactMap { topic in
            subtopologyOfTopic[topic].map { (name: topic, partitionCount: layout.partitionCounts[$0]) }
        }
        return GroupBacklog(
            client: client, group: configuration.id, topics: topics,
            pollInterval: min(configuration.commitInterval / 2, .seconds(1)))
    }

    private func runningTasks(ofSubtopology index: Int) -> [AssignedTask] {
        tasks.compactMap { id, assigned in id.subtopology == index && assigned.isRunning ? assigned : nil }
    }

    private func startBarrierRounds() {
        for rounds in barrierRounds { rounds.startRound(for: runningTasks(ofSubtopology: rounds.subtopology)) }
    }

    private func finishBarrierRounds() {
        for rounds in barrierRounds {
            // A task may have been closed meanwhile.
            for assigned in rounds.finishRound() where tasks.values.contains(where: { $0 === assigned }) {
                schedule(assigned)
            }
        }
    }

    // MARK: Committing

    private func commit() async throws {
        var changed: [Change] = []
        for assigned in runningTasks {
            // An input has no position while its offset is being reset.
            let reached = assigned.committedPositions.merging(positions(of: assigned.task)) { _, position in position }
            let hasMoved = reached.mapValues(\.offset) != assigned.committedPositions.mapValues(\.offset)
            let isFirstCommitDue = assigned.needsFirstCommit && reached.count == assigned.task.inputs.count
            if assigned.task.uncommittedBytes > 0 || hasMoved || isFirstCommitDue {
                changed.append(Change(assigned: assigned, positions: reached))
            }
        }
        if !changed.isEmpty { try await commit(changed) }
        warnOfUntimelyRecords()
        try await saveIfDue()
        nextCommit = .now + configuration.commitInterval
    }

    /// If the transaction is aborted, the tasks go on from their last commit.
    private func commit(_ changes: [Change]) async throws {
        let start = currentTime()
        let inputs = Dictionary(uniqueKeysWithValues: changes.flatMap(\.positions))
        let lastRecords: [TopicPartition: ChangelogPosition]
        do {
            try await layout.checkPartitionCounts()
            let size = uncommittedBytes
            let began = ContinuousClock.now
            defer { commitLimit.adjust(afterCommitOf: size, duration: .now - began) }
            lastRecords = try await committer.commit(changes.map(\.assigned.task), inputs: inputs, of: consumer)
            hasCommitted = true
        } catch let error as KafkaError where error.isRetriable {
            client.reporter.log(.warning, "a commit has failed, so its records are read again", ["error": "\(error)"])
            for change in changes {
                try await rewind(change.assigned.task.inputs.map(\.partition), of: change.assigned)
            }
            return
        }
        for change in changes {
            let task = change.assigned.task
            change.assigned.committedPositions = change.positions
            if change.positions.count == task.inputs.count { change.assigned.needsFirstCommit = false }
            report(task)
            task.clearOutputs()
            for store in task.stores { store.didCommit(lastRecord: lastRecords[store.partition], startedAt: start) }
        }
    }

    /// Forgets a task's uncommitted work, and has these of its inputs read again.
    private func rewind(_ partitions: [TopicPartition], of assigned: AssignedTask) async throws {
        let starts = assigned.committedPositions.merging(positions(of: assigned.task)) { committed, _ in committed }
        assigned.task.rollBack()
        for partition in partitions {
            guard let start = starts[partition] else { continue }
            guard let position = consumer.position(of: partition), start.offset <= position.offset else {
                throw Self.lossOfRecords(in: partition)
            }
            try await consumer.seek(partition, to: start)
        }
    }

    private func report(_ task: StreamTask) {
        lateRecordCount += task.counts.lateRecords
        futureRecordCount += task.counts.futureRecords
        let counts = [
            "kafka_streams_records_total": task.counts.records,
            "kafka_streams_late_records_total": task.counts.lateRecords,
            "kafka_streams_future_records_total": task.counts.futureRecords,
            "kafka_streams_dead_letters_total": task.counts.deadLetters,
        ]
        for (label, count) in counts where count > 0 {
            client.reporter.count(label, ["application": configuration.id], by: count)
        }
    }

    private func warnOfUntimelyRecords() {
        guard lateRecordCount + futureRecordCount > 0, .now >= nextWarning else { return }
        if lateRecordCount > 0 {
            let metadata = ["application": configuration.id, "count": "\(lateRecordCount)", "topic": plan.lateTopic]
            client.reporter.log(.warning, "records have come too late for a window or a join", metadata)
        }
        if futureRecordCount > 0 {
            let metadata = ["application": configuration.id, "count": "\(futureRecordCount)"]
            client.reporter.log(.warning, "records are ahead of this machine's clock, and close no windows", metadata)
        }
        lateRecordCount = 0
        futureRecordCount = 0
        nextWarning = .now + .seconds(30)
    }

    private func saveIfDue() async throws {
        let stores = runningTasks.flatMap(\.task.stores)
        let isCacheFull = stores.reduce(0) { $0 + $1.cacheSize } > configuration.cacheBytes
        let isTimeToSave = .now >= nextSave
        guard isCacheFull || isTimeToSave else { return }
        for store in stores { try store.save(emptyingCache: isCacheFull) }
        try database.sync()
        guard isTimeToSave else { return }
        nextSave = .now + Self.saveInterval
        try database.removeStores(
            expiredAt: currentTime(), except: Set(tasks.values.flatMap(\.task.stores).map(\.id)))
        await deleteRepartitionedRecords()
    }

    /// Deletes the committed records of the repartition topics. After a failure the next save does it.
    private func deleteRepartitionedRecords() async {
        let topics = Set(plan.sources.filter { $0.upstream != nil }.map(\.topic))
        let committed = tasks.values.flatMap(\.committedPositions).filter { topics.contains($0.key.topic) }
        let offsets = Dictionary(uniqueKeysWithValues: committed).mapValues(\.offset)
        guard !offsets.isEmpty else { return }
        do {
            try await client.admin.deleteRecords(before: offsets)
        } catch {
            client.reporter.log(
                .warning, "processed records of repartition topics were not deleted", ["error": "\(error)"])
        }
    }
}
