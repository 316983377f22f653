import MartletClient
import MartletClocks

import struct MartletBytes.SeededGenerator

@testable import MartletStreams

/// Runs the tasks of a topology against topics in memory, as if each had an instance of its own.
///
/// Chance decides which task fetches, processes or commits next, and when it loses a transaction, its cache or its disk.
final class SimulatedApplication {
    struct Stall: Error {}

    private struct Log {
        var records: [ConsumerRecord] = []
        /// The markers of transactions have offsets too.
        var end: Int64 = 0
    }

    /// A barrier that is being answered, as `GroupBacklog` does that.
    private final class Round {
        let barrier: Barrier
        var remainingSources: ArraySlice<Int>
        var awaitedEnds: [TopicPartition: Int64] = [:]

        init(barrier: Barrier, upstream: [Int]) {
            self.barrier = barrier
            remainingSources = upstream[...]
        }
    }

    private final class Instance {
        let subtopology: TopologyPlan.Subtopology
        let partition: Int
        var database: StateDatabase
        /// Nil while it is down.
        var task: StreamTask?
        var rounds: [Round] = []

        init(of subtopology: TopologyPlan.Subtopology, partition: Int) throws {
            self.subtopology = subtopology
            self.partition = partition
            database = try StateDatabase(directory: nil)
        }
    }

    private static let now = WallTime(timestamp: 1_000_000_000)

    /// Whether a task has written something after it had committed all of its input. Barriers rely on the opposite.
    private(set) var hasResultsBehindOffsets = false

    private let plan: TopologyPlan
    private let partitionCount: Int
    private var generator: SeededGenerator
    private var logs: [TopicPartition: Log] = [:]
    private var committed: [TopicPartition: Int64] = [:]
    /// A fast instance is in it several times.
    private var turns: [Instance] = []

    init(_ recipe: Recipe, seed: UInt64) throws {
        plan = try recipe.topology.makePlan(applicationID: "test")
        partitionCount = recipe.partitionCount
        generator = SeededGenerator(seed: seed)
        for subtopology in plan.subtopologies {
            for partition in 0..<partitionCount {
                let instance = try Instance(of: subtopology, partition: partition)
                turns += Array(repeating: instance, count: chance(1, in: 2) ? 1 : 5)
            }
        }
    }

    /// - Parameter isLive: whether the input is written while the tasks run, and not before.
    func run(_ input: [ProducerRecord], isLive: Bool) async throws -> Outcome {
        var unwritten = input[...]
        for _ in 0..<100_000 {
            while !isLive || chance(1, in: 8), let record = unwritten.popFirst() { append(record) }
            if let instance = turns.randomElement(using: &generator) { try await takeTurn(of: instance) }
            guard unwritten.isEmpty, plan.sources.indices.allSatisfy({ areCommitted(ends(ofSource: $0)) }) else {
                continue
            }
            return Outcome(outputs: records(of: Recipe.output.name), late: records(of: plan.lateTopic))
        }
        throw Stall()
    }

    private func chance(_ count: Int, in total: Int) -> Bool { Int.random(in: 0..<total, using: &generator) < count }

    // MARK: The brokers

    @discardableResult
    private func append(_ record: ProducerRecord) -> TopicPartition {
        var placed = record
        placed.partition = record.partition ?? partition(ofKey: record.key ?? [], count: partitionCount)
        let target = TopicPartition(record.topic, placed.partition ?? 0)
        let offset = logs[target]?.end ?? 0
        logs[target, default: Log()].records.append(ConsumerRecord(placed, offset: offset))
        logs[target]?.end = offset + 1
        return target
    }

    private func records(of topic: String) -> [ConsumerRecord] {
        (0..<partitionCount).flatMap { logs[TopicPartition(topic, $0)]?.records ?? [] }
    }

    private func ends(ofSource source: Int) -> [TopicPartition: Int64] {
        let partitions = (0..<partitionCount).map { TopicPartition(plan.sources[source].topic, $0) }
        return Dictionary(uniqueKeysWithValues: partitions.map { ($0, logs[$0]?.end ?? 0) })
    }

    private func areCommitted(_ ends: [TopicPartition: Int64]) -> Bool {
        ends.allSatisfy { committed[$0.key, default: 0] >= $0.value }
    }

    // MARK: An instance

    private func takeTurn(of instance: Instance) async throws {
        guard let task = instance.task else { return try await start(instance) }
        for input in task.inputs where chance(1, in: 2) { fetch(input) }
        // A short turn often ends between a record and the windows that it closes.
        let longestTurn = chance(1, in: 3) ? 2 : 30
        var steps = Int.random(in: 0..<longestTurn, using: &generator)
        _ = try await task.process(at: TaskTime(wallTime: Self.now), limit: .max) {
            steps -= 1
            return steps < 0
        }
        for lane in task.lanes {
            if let barrier = lane.takeRequest() {
                instance.rounds.append(Round(barrier: barrier, upstream: lane.plan.upstream))
            }
        }
        for round in instance.rounds where chance(2, in: 3) { advance(round, of: task) }
        instance.rounds.removeAll { $0.barrier.ends != nil }

        switch Int.random(in: 0..<60, using: &generator) {
        case 0:
            task.rollBack()
            rewind(task)
        case 1, 2:
            instance.task = nil
            if chance(1, in: 3) { instance.database = try StateDatabase(directory: nil) }
        case let choice where choice < 30:
            try commit(task)
            guard choice < 7 else { return }
            for store in task.stores { try store.save(emptyingCache: choice < 5) }
        default: break
        }
    }

    private func start(_ instance: Instance) async throws {
        let settings = StreamTask.Settings(
            errorPolicy: .stop, latePolicy: .writeToTopic, producer: KafkaProducer.Configuration(),
            maximumTimeAhead: nil, partitionCount: partitionCount)
        let task = try StreamTask(
            of: instance.subtopology, partition: instance.partition, plan: plan, settings: settings
        ) { index, sortsDueKeys in
            let changelog = Changelog(
                topic: plan.changelogName(ofStore: index), topicID: "", validityMs: 0, maximumRecordBytes: 10_000)
            return try PartitionStore(
                changelog: changelog, partition: instance.partition, database: instance.database,
                sortsDueKeys: sortsDueKeys)
        }
        for store in task.stores {
            let last = store.checkpoint.lastRecord?.offset ?? -1
            for record in logs[store.partition]?.records ?? [] where record.offset > last { try store.restore(record) }
            try store.finishRestoring(startedAt: WallTime(timestamp: 0), now: WallTime(timestamp: 0))
        }
        try await task.verifyStores()
        rewind(task)
        instance.task = task
        instance.rounds = []
    }

    private func rewind(_ task: StreamTask) {
        for input in task.inputs { input.fetchedOffset = committed[input.partition, default: 0] }
    }

    private func fetch(_ input: TaskInput) {
        let log = logs[input.partition] ?? Log()
        let unfetched = log.records.drop { $0.offset < input.fetchedOffset }
        let count = Int.random(in: 1...20, using: &generator)
        for record in unfetched.prefix(count) { input.append(record, size: 1) }
        input.fetchedOffset = unfetched.dropFirst(count).first?.offset ?? log.end
        input.lag = log.end - input.fetchedOffset
    }

    private func advance(_ round: Round, of task: StreamTask) {
        while areCommitted(round.awaitedEnds) {
            guard let source = round.remainingSources.popFirst() else {
                let ends = task.inputs.map { ($0.source, logs[$0.partition]?.end ?? 0) }
                round.barrier.ends = Dictionary(uniqueKeysWithValues: ends)
                return
            }
            round.awaitedEnds = ends(ofSource: source)
        }
    }

    private func commit(_ task: StreamTask) throws {
        let wasFinished = task.inputs.allSatisfy { committed[$0.partition, default: 0] >= logs[$0.partition]?.end ?? 0 }
        if wasFinished, !task.outputs.records.isEmpty { hasResultsBehindOffsets = true }
        for target in Set(task.outputs.records.map(append)) { logs[target]?.end += 1 }
        task.clearOutputs()
        for store in task.stores {
            for record in try store.changelogRecords() { append(record) }
            let last = logs[store.partition]?.records.last.map(ChangelogPosition.init)
            store.didCommit(lastRecord: last, startedAt: WallTime(timestamp: 0))
        }
        for input in task.inputs { committed[input.partition] = input.processedOffset }
    }
}
