public import FoundationEssentials
public import MartletClient
import MartletClocks

/// Runs a topology without a broker, with its state in memory.
///
/// Each record is processed and committed before the call that writes it returns. The operators and the stores are those
/// of a ``StreamsApplication``, so the results are those of a live one that gets the same records in the same order.
/// One task at a time may use it.
public final class TestDriver {
    /// The time by which timers of the wall clock fire. It starts in 1970.
    ///
    /// A record is from the future if it is ahead of both this time and the machine's clock.
    public private(set) var wallClock = Date(timeIntervalSince1970: 0)

    private let plan: TopologyPlan
    private let partitionCount: Int
    private let producer = KafkaProducer.Configuration()
    private var tasks: [StreamTask] = []
    private var nextOffsets: [TopicPartition: Int64] = [:]
    private var unread: [String: [ConsumerRecord]] = [:]

    /// - Parameters:
    ///   - topology: what it runs.
    ///   - errorPolicy: as that of an application.
    ///   - latePolicy: as that of an application. See ``readLateRecords()``.
    ///   - partitions: of each topic. Each partition has its own stream time.
    /// - Throws: `invalidTopology`.
    public init(
        _ topology: Topology, errorPolicy: ErrorPolicy = .stop, latePolicy: LatePolicy = .writeToTopic,
        partitions: Int = 1
    ) throws {
        guard partitions > 0 else { throw StreamsError(.invalidTopology, "a topic has at least one partition") }
        plan = try topology.makePlan(applicationID: "test")
        partitionCount = partitions
        let database = try StateDatabase(directory: nil)
        let settings = StreamTask.Settings(
            errorPolicy: errorPolicy, latePolicy: latePolicy, producer: producer, maximumTimeAhead: nil,
            partitionCount: partitions)
        for subtopology in plan.subtopologies {
            for partition in 0..<partitions {
                let task = try StreamTask(of: subtopology, partition: partition, plan: plan, settings: settings) {
                    index, sortsDueKeys in
                    let changelog = Changelog(
                        topic: plan.changelogName(ofStore: index), topicID: "", validityMs: 0,
                        maximumRecordBytes: producer.maximumPayloadBytes)
                    return try PartitionStore(
                        changelog: changelog, partition: partition, database: database, sortsDueKeys: sortsDueKeys)
                }
                tasks.append(task)
            }
        }
    }

    /// Processes a record.
    ///
    /// - Parameters:
    ///   - key: the record's key.
    ///   - value: the record's value.
    ///   - topic: one that the topology reads.
    ///   - time: the record's timestamp. Nil is ``wallClock``.
    /// - Throws: as ``write(_:)``.
    public func write<Key, Value>(key: Key, value: Value, to topic: Topic<Key, Value>, at time: Date? = nil)
        async throws
    {
        try await write(topic.record(key: key, value: value, timestamp: time))
    }

    /// Processes a record of any bytes, such as a tombstone or one that cannot be decoded.
    ///
    /// - Throws: `invalidTopology` if the topology does not read its topic; `processing`. After that the record is gone,
    ///   and the driver can be used again.
    public func write(_ record: ProducerRecord) async throws {
        guard plan.sources.contains(where: { $0.topic == record.topic }) else {
            throw StreamsError(.invalidTopology, "the topology does not read \(record.topic)")
        }
        deliver(record)
        try await processAll()
    }

    /// Lets time pass, and fires the timers of the wall clock.
    ///
    /// - Throws: `processing`; `invalidTopology` if a timer emits a result before a window.
    public func advanceWallClock(by duration: Duration) async throws {
        wallClock += duration / .seconds(1)
        try await processAll()
    }

    /// Returns the records that the topology has written to a topic since the last call.
    public func readRecords(of topic: String) -> [ConsumerRecord] { unread.removeValue(forKey: topic) ?? [] }

    /// Returns the records that have gone to the topic for late records since the last call.
    public func readLateRecords() -> [ConsumerRecord] { readRecords(of: plan.lateTopic) }

    /// As ``readRecords(of:)``, with the keys and values decoded.
    ///
    /// - Throws: `serialization`, for example for a tombstone unless the topic's values are optional.
    public func read<Key, Value>(_ topic: Topic<Key, Value>) async throws -> [(key: Key, value: Value)] {
        var decoded: [(key: Key, value: Value)] = []
        for record in readRecords(of: topic.name) { decoded.append(try await topic.decode(record)) }
        return decoded
    }

    /// See ``StreamsApplication/value(for:in:)``.
    ///
    /// - Throws: `invalidTopology` if the topology has no such store.
    public func value<Key, Value>(for key: Key, in store: Store<Key, Value>) async throws -> Value? {
        try await queryValue(for: key, in: store)
    }

    /// See ``StreamsApplication/windows(for:in:from:)``.
    ///
    /// - Throws: `invalidTopology` if the topology has no such store.
    public func windows<Key, Value>(for key: Key, in store: WindowStore<Key, Value>, from start: Date? = nil)
        async throws
        -> [(window: Windowed<Key>, value: Value)]
    {
        try await queryWindows(for: key, in: store, from: start)
    }

    /// See ``StreamsApplication/sessions(for:in:)``.
    ///
    /// - Throws: `invalidTopology` if the topology has no such store.
    public func sessions<Key, Value>(for key: Key, in store: SessionStore<Key, Value>) async throws
        -> [(window: Windowed<Key>, value: Value)]
    {
        try await querySessions(for: key, in: store)
    }

    /// Hands a record to the task that reads its topic, if there is one.
    @discardableResult
    private func deliver(_ record: ProducerRecord) -> ConsumerRecord {
        var stamped = record
        stamped.timestamp = record.timestamp ?? wallClock
        let keyPartition = record.key.map { producer.partitioner.partition(ofKey: $0, partitionCount: partitionCount) }
        let chosen = record.partition.flatMap { (0..<partitionCount).contains($0) ? $0 : nil }
        let partition = TopicPartition(record.topic, chosen ?? keyPartition ?? 0)
        stamped.partition = partition.partition
        let written = ConsumerRecord(stamped, offset: nextOffsets[partition, default: 0])
        nextOffsets[partition] = written.offset + 1
        for input in tasks.flatMap(\.inputs) where input.partition == partition { input.append(written, size: 1) }
        return written
    }

    private func processAll() async throws {
        var barriers: [(barrier: Barrier, lane: LanePlan, task: StreamTask)] = []
        do {
            repeat {
                for task in tasks {
                    try await process(task)
                    for lane in task.lanes {
                        if let barrier = lane.takeRequest() { barriers.append((barrier, lane.plan, task)) }
                    }
                }
                for (barrier, lane, task) in barriers where areProcessed(lane.upstream) {
                    let ends = task.inputs.map { ($0.source, nextOffsets[$0.partition, default: 0]) }
                    barrier.ends = Dictionary(uniqueKeysWithValues: ends)
                }
                barriers.removeAll { $0.barrier.ends != nil }
            } while !areProcessed(Array(plan.sources.indices))
        } catch {
            try discardUnprocessedRecords()
            throw error
        }
    }

    private func areProcessed(_ sources: [Int]) -> Bool {
        tasks.flatMap(\.inputs).allSatisfy { !sources.contains($0.source) || $0.unprocessedPosition == nil }
    }

    private func process(_ task: StreamTask) async throws {
        for input in task.inputs {
            input.fetchedOffset = nextOffsets[input.partition, default: 0]
            input.lag = 0
        }
        let wallTime = try wallClock.eventTime()
        let present = max(wallTime, try Date().eventTime())
        let time = TaskTime(wallTime: WallTime(timestamp: wallTime), present: WallTime(timestamp: present))
        _ = try await task.process(at: time, limit: .max) { false }
        try commit(task)
    }

    private func commit(_ task: StreamTask) throws {
        for store in task.stores {
            _ = try store.changelogRecords()
            store.didCommit(lastRecord: nil, startedAt: WallTime(timestamp: 0))
        }
        let outputs = task.outputs.records
        task.clearOutputs()
        for record in outputs { unread[record.topic, default: []].append(deliver(record)) }
    }

    /// The record that has failed would otherwise fail again in each call.
    private func discardUnprocessedRecords() throws {
        for task in tasks {
            task.rollBack()
            for buffer in task.inputs.compactMap(\.buffer) {
                while try buffer.takeFirst() != nil {}
            }
            try commit(task)
        }
    }
}

extension TestDriver: StateSource {
    var applicationID: String { plan.applicationID }

    func read<Result>(store: String, key: [UInt8], with read: StateReader<Result>) throws -> [Result] {
        let index = try plan.indexOfStore(named: store)
        return try tasks.compactMap { $0.findStore(index) }.flatMap { try read($0, plan.timeWindows[index]) }
    }
}
