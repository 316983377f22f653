public import FoundationEssentials
public import MartletClient
import MartletClocks

/// Runs a topology without a broker, with one partition for each topic and its state in memory.
///
/// Each record is processed and committed before the call that writes it returns. The operators and the stores are those
/// of a ``StreamsApplication``. One task at a time may use it.
/// It has no backlogs, so a window behind a repartitioning closes at once.
public final class TestDriver {
    /// The time by which timers of the wall clock fire. It starts in 1970.
    public private(set) var wallClock = Date(timeIntervalSince1970: 0)

    private let plan: TopologyPlan
    private var tasks: [StreamTask] = []
    private var nextOffsets: [String: Int64] = [:]
    private var unread: [String: [ConsumerRecord]] = [:]

    /// - Throws: `invalidTopology`.
    public init(_ topology: Topology, errorPolicy: ErrorPolicy = .stop) throws {
        plan = try topology.makePlan(applicationID: "test")
        let database = try StateDatabase(directory: nil)
        let producer = KafkaProducer.Configuration()
        let settings = StreamTask.Settings(
            errorPolicy: errorPolicy, producer: producer, maximumTimeAhead: nil)
        for subtopology in plan.subtopologies {
            let stores = try subtopology.stores.map { index in
                let changelog = Changelog(
                    topic: plan.changelogName(ofStore: index), topicID: "", validityMs: 0,
                    maximumRecordBytes: producer.maximumPayloadBytes)
                return try PartitionStore(changelog: changelog, partition: 0, database: database)
            }
            tasks.append(StreamTask(of: subtopology, partition: 0, plan: plan, stores: stores, settings: settings))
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
        let written = ConsumerRecord(stamped, offset: nextOffsets[record.topic, default: 0])
        nextOffsets[record.topic] = written.offset + 1
        for task in tasks {
            guard let index = task.inputs.firstIndex(where: { $0.partition.topic == record.topic }) else { continue }
            task.inputs[index].append(written, size: 1)
        }
        return written
    }

    private func processAll() async throws {
        repeat {
            for task in tasks { try await processAndCommit(task) }
        } while tasks.contains { task in task.inputs.contains { $0.first != nil } }
    }

    private func processAndCommit(_ task: StreamTask) async throws {
        for index in task.inputs.indices { task.inputs[index].isCaughtUp = true }
        do {
            _ = try await task.process(wallTime: WallTime(timestamp: wallClock.eventTime()), limit: .max) { false }
        } catch {
            task.rollBack()
            throw error
        }
        for store in task.stores {
            _ = try store.changelogRecords()
            store.didCommit(lastRecord: nil, startedAt: WallTime(timestamp: 0))
        }
        for record in task.outputs.records { unread[record.topic, default: []].append(deliver(record)) }
        task.clearOutputs()
    }
}

extension TestDriver: StateSource {
    var applicationID: String { plan.applicationID }

    func read<Result>(store: String, key: [UInt8], with read: StateReader<Result>) throws -> [Result] {
        let index = try plan.indexOfStore(named: store)
        return try tasks.compactMap { $0.findStore(index) }.flatMap { try read($0, plan.timeWindows[index]) }
    }
}
