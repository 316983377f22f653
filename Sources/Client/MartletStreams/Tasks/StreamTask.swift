import FoundationEssentials
import MartletClient
import MartletClocks
import MartletCollections

/// One partition of a subtopology: its inputs, its stores, and what it has computed since the last commit.
///
/// It talks to no broker and reads no clock, so the `Worker` and the `TestDriver` run the same code.
final class StreamTask {
    /// The fetched records of one partition.
    struct Input {
        let partition: TopicPartition
        fileprivate let source: Int
        /// Whether the partition has no more records than these, as far as is known.
        var isCaughtUp = false
        /// Their memory, in bytes.
        private(set) var size = 0
        /// Of the last record that was appended.
        private(set) var lastOffset: Int64?
        private var records = Deque<(record: ConsumerRecord, size: Int)>()

        fileprivate init(partition: TopicPartition, source: Int) {
            self.partition = partition
            self.source = source
        }

        var first: ConsumerRecord? { records.first?.record }

        mutating func append(_ record: ConsumerRecord, size: Int) {
            records.append((record: record, size: size))
            self.size += size
            lastOffset = record.offset
        }

        fileprivate mutating func removeFirst() { size -= records.popFirst()?.size ?? 0 }
    }

    struct Settings {
        let errorPolicy: ErrorPolicy
        /// That of the producer which writes the outputs.
        let producer: KafkaProducer.Configuration
        /// How far an output's time may be ahead of the wall clock. Nil is no limit.
        let maximumTimeAhead: Duration?
    }

    let partition: Int
    var inputs: [Input]
    let stores: [PartitionStore]
    /// What the next transaction has to write.
    private(set) var outputs: RecordList
    /// Of the input record that is being processed.
    private(set) var headers: [Header] = []
    /// These count from the last commit on.
    private(set) var recordCount = 0
    private(set) var deadLetterCount = 0
    var lateRecordCount = 0

    private let plan: TopologyPlan
    private let settings: Settings
    /// By their index in the plan. It is nil for those of other subtopologies.
    private var storesByIndex: [PartitionStore?]
    private let storesWithDueEntries: [Int]
    private var wallTime = WallTime(timestamp: 0)
    private var outputCountAtSavepoint = 0
    private var nextWatermarks: ArraySlice<(store: PartitionStore, time: Int64)> = []

    /// - Parameter stores: in the order of the subtopology's.
    init(
        of subtopology: TopologyPlan.Subtopology, partition: Int, plan: TopologyPlan, stores: [PartitionStore],
        settings: Settings
    ) {
        self.partition = partition
        self.plan = plan
        self.stores = stores
        self.settings = settings
        outputs = RecordList(for: settings.producer)
        inputs = subtopology.sources.map {
            Input(partition: TopicPartition(plan.sources[$0].topic, partition), source: $0)
        }
        storesWithDueEntries = subtopology.stores.filter { plan.stores[$0].onDue != nil }
        storesByIndex = Array(repeating: nil, count: plan.stores.count)
        for (index, store) in zip(subtopology.stores, stores) { storesByIndex[index] = store }
    }

    /// The memory that a commit would free, in bytes and roughly.
    var uncommittedBytes: Int { stores.reduce(outputs.size) { $0 + $1.uncommittedBytes } }

    func findStore(_ index: Int) -> PartitionStore? { storesByIndex[index] }

    // MARK: For operators

    func store(_ index: Int) -> PartitionStore {
        guard let store = storesByIndex[index] else {
            preconditionFailure("an operator runs in its store's subtopology")
        }
        return store
    }

    func time(by clock: TimerClock, of store: PartitionStore) -> Int64 {
        clock == .wallClock ? wallTime.timestamp : store.watermark
    }

    /// A record that a broker would refuse fails here, where the error policy applies. In the transaction it would stop everything.
    func send(_ record: ProducerRecord) throws(KafkaError) {
        if let limit = settings.maximumTimeAhead, let time = record.timestampMs, time > wallTime.timestamp,
            .milliseconds(time - wallTime.timestamp) > limit
        {
            throw KafkaError(.invalidArgument, "the time of a record for \(record.topic) is too far in the future")
        }
        try outputs.append(record)
    }

    /// Marks the point to which an error undoes the changes. An operator calls it after it has removed a due entry, which
    /// would otherwise be due again at once.
    func setSavepoint() {
        outputCountAtSavepoint = outputs.count
        for store in stores { store.setSavepoint() }
    }

    // MARK: Processing

    /// Has `process` advance the watermarks, each only after the due entries of the stores before it are handled.
    /// Otherwise a window behind a left join would close before it has got the records without a match.
    ///
    /// - Parameter times: in the order of `stores`.
    func advanceWatermarks(to times: [Int64]) {
        nextWatermarks = ArraySlice(zip(stores, times).map { (store: $0, time: $1) })
    }

    /// Handles the due entries and the input records, the earliest first.
    ///
    /// It takes a record only while each input has one or is caught up. Otherwise a stream could be joined with a table
    /// that is still being fetched.
    ///
    /// - Returns: false if it has stopped for a commit, because `uncommittedBytes` has reached `limit` or `isTimeOver`. It
    ///   makes at least one step before that.
    func process(wallTime: WallTime, limit: Int, isTimeOver: () -> Bool) async throws -> Bool {
        self.wallTime = wallTime
        repeat {
            if let (slot, index) = try takeDueSlot() {
                try await processDue(slot, inStore: index)
            } else if let next = nextWatermarks.first {
                next.store.advanceWatermark(to: next.time)
                nextWatermarks.removeFirst()
            } else if let input = nextInput, let record = inputs[input].first {
                try await process(record, from: inputs[input].source)
                inputs[input].removeFirst()
            } else {
                return true
            }
        } while uncommittedBytes < limit && !isTimeOver()
        return false
    }

    private var nextInput: Int? {
        var earliest: (index: Int, timestamp: Int64)?
        for index in inputs.indices {
            guard let timestamp = inputs[index].first?.timestampMs else {
                if inputs[index].isCaughtUp { continue }
                return nil
            }
            if earliest.map({ timestamp < $0.timestamp }) ?? true { earliest = (index: index, timestamp: timestamp) }
        }
        return earliest?.index
    }

    private func takeDueSlot() throws -> (slot: PartitionStore.Slot, store: Int)? {
        for index in storesWithDueEntries {
            let store = store(index)
            if let slot = try store.takeSlot(dueBy: time(by: plan.stores[index].clock, of: store)) {
                return (slot, index)
            }
        }
        return nil
    }

    private func process(_ record: ConsumerRecord, from source: Int) async throws {
        setSavepoint()
        headers = record.headers
        recordCount += 1
        do {
            guard TopologyPlan.validTimestamps.contains(record.timestampMs) else {
                throw KafkaError(.serialization, "it has no timestamp in the years 1970 to 9999")
            }
            try await plan.sources[source].process(record, self)
        } catch  where Self.isCausedByRecord(error) {
            let origin = [
                Header("__streams.errors.topic", record.topic), Header("__streams.errors.offset", "\(record.offset)"),
            ]
            try handle(
                StreamsError(processing: "\(record)", record: record, cause: error), key: record.key,
                value: record.value,
                origin: origin)
        }
    }

    private func processDue(_ slot: PartitionStore.Slot, inStore index: Int) async throws {
        setSavepoint()
        headers = []
        let entry = slot.current
        do {
            try await plan.stores[index].onDue?(slot, self)
        } catch  where Self.isCausedByRecord(error) {
            let changelog = store(index).partition
            try handle(
                StreamsError(processing: "a due entry of \(changelog)", record: nil, cause: error), key: slot.key,
                value: entry?.changelogValue, origin: [Header("__streams.errors.topic", changelog.topic)])
        }
    }

    /// A cancellation, a full disk, or a schema registry that is away would make a dead letter of every record.
    private static func isCausedByRecord(_ error: any Error) -> Bool {
        if Task.isCancelled || error is CancellationError || error is StreamsError { return false }
        guard let error = error as? KafkaError else { return true }
        return [.serialization, .recordTooLarge, .invalidArgument].contains(error.code)
    }

    /// Applies the error policy to the step that has failed.
    ///
    /// - Parameter origin: the headers that say where `key` and `value` come from.
    private func handle(_ error: StreamsError, key: [UInt8]?, value: [UInt8]?, origin: [Header]) throws {
        guard case .deadLetter(let topic) = settings.errorPolicy, let cause = error.cause else { throw error }
        for store in stores { store.rollBackToSavepoint() }
        outputs.truncate(to: outputCountAtSavepoint)
        let explanation =
            origin + [
                Header("__streams.errors.partition", "\(partition)"),
                Header("__streams.errors.exception", "\(type(of: cause))"),
                Header("__streams.errors.message", String(decoding: "\(cause)".utf8.prefix(500), as: UTF8.self)),
            ]
        let originalHeaders = headers.filter { header in !explanation.contains { $0.key == header.key } }
        do {
            try send(ProducerRecord(topic: topic, key: key, value: value, headers: originalHeaders + explanation))
        } catch {
            // The record is too large with the explanation, which still says where the original is.
            try send(ProducerRecord(topic: topic, value: [], headers: explanation))
        }
        deadLetterCount += 1
    }

    // MARK: Transactions

    /// Forgets the outputs, after they were committed or given up.
    func clearOutputs() {
        outputs.removeAll()
        recordCount = 0
        deadLetterCount = 0
        lateRecordCount = 0
    }

    /// Forgets all that is not committed, including the fetched records.
    func rollBack() {
        clearOutputs()
        for store in stores { store.rollBack() }
        nextWatermarks = []
        inputs = inputs.map { Input(partition: $0.partition, source: $0.source) }
    }
}
