import FoundationEssentials
import MartletClient
import MartletClocks

/// One partition of a subtopology: its inputs, its stores, and what it has computed since the last commit.
///
/// It talks to no broker and reads no clock, so the `Worker` and the `TestDriver` run the same code.
final class StreamTask {
    struct Settings {
        let errorPolicy: ErrorPolicy
        let latePolicy: LatePolicy
        /// That of the producer which writes the outputs.
        let producer: KafkaProducer.Configuration
        /// How far an output's time may be ahead of the wall clock. Nil is no limit.
        let maximumTimeAhead: Duration?
        /// Of the subtopology.
        let partitionCount: Int
    }

    /// These count from the last commit on.
    struct Counts {
        var records = 0
        var deadLetters = 0
        var lateRecords = 0
        var futureRecords = 0
    }

    private static let housekeepingIntervalMs: Int64 = 3_600_000

    let partition: Int
    let inputs: [TaskInput]
    /// Each comes after those that it waits for.
    let lanes: [Lane]
    let stores: [PartitionStore]
    let signatures: [SignatureKeeper]
    /// What the next transaction has to write.
    private(set) var outputs: RecordList
    private(set) var counts = Counts()
    private(set) var time = TaskTime(wallTime: WallTime(timestamp: 0))
    /// Of the input record that is being processed.
    private(set) var headers: [Header] = []
    /// The `SenderStamp`'s of that record, or 0.
    private(set) var senderTime: Int64 = 0
    /// If the present record is a delayed result, the stream time that has caused it. Otherwise 0.
    ///
    /// The result of a window has the window's time, but a live application gets it only when the window closes. On a backlog it
    /// must not take effect earlier.
    private(set) var emissionTime: Int64 = 0

    private let plan: TopologyPlan
    private let subtopology: TopologyPlan.Subtopology
    private let settings: Settings
    /// By their index in the plan. It is nil for those of other subtopologies.
    private let storesByIndex: [PartitionStore?]
    private let storesWithDueEntries: [Int]
    private var outputCountAtSavepoint = 0
    /// The stores for which the present step is late.
    private var lateness: [(store: String, eventTime: Int64)] = []
    private var isStepInFuture = false
    private var nextHousekeeping: Int64?

    /// - Parameter openStore: opens this partition of the store with an index of the plan.
    init(
        of subtopology: TopologyPlan.Subtopology, partition: Int, plan: TopologyPlan, settings: Settings,
        openStore: (_ index: Int, _ sortsDueKeys: Bool) throws -> PartitionStore
    ) rethrows {
        self.partition = partition
        self.plan = plan
        self.subtopology = subtopology
        self.settings = settings
        outputs = RecordList(for: settings.producer)
        var opened = [PartitionStore?](repeating: nil, count: plan.stores.count)
        for index in subtopology.stores { opened[index] = try openStore(index, plan.stores[index].hasDueResults()) }
        storesByIndex = opened
        stores = opened.compactMap { $0 }
        storesWithDueEntries = subtopology.stores.filter { plan.stores[$0].onDue != nil }
        signatures = zip(subtopology.stores, stores).compactMap { index, store in
            plan.stores[index].meaning.map {
                SignatureKeeper(
                    name: plan.stores[index].name, meaning: $0, partitionCount: settings.partitionCount, store: store)
            }
        }
        let inputs = subtopology.sources.map { index in
            let input = TopicPartition(plan.sources[index].topic, partition)
            let store = plan.sources[index].repartitioning?.stores.flatMap { opened[$0.buffer] }
            return TaskInput(partition: input, source: index, buffer: store.map { ReorderBuffer(of: input, store: $0) })
        }
        self.inputs = inputs
        lanes = subtopology.lanes.map { Lane(plan: $0, inputs: inputs) }
    }

    /// The memory that a commit would free, in bytes and roughly.
    var uncommittedBytes: Int { stores.reduce(outputs.size) { $0 + $1.uncommittedBytes } }

    func findStore(_ index: Int) -> PartitionStore? { storesByIndex[index] }

    /// Call it after the stores are restored.
    ///
    /// - Throws: `incompatibleTopic` if one was written with another meaning.
    func verifyStores() async throws {
        for signature in signatures { try await signature.verify() }
    }

    // MARK: For operators

    func store(_ index: Int) -> PartitionStore {
        guard let store = storesByIndex[index] else {
            preconditionFailure("an operator runs in its store's subtopology")
        }
        return store
    }

    func time(by clock: TimerClock, of store: PartitionStore) -> Int64 {
        clock == .wallClock ? time.wallTime.timestamp : store.watermark
    }

    /// Returns the stream time that a record proves to an operator. One that leaps into the future proves none.
    ///
    /// If the application's clock is slow, all records do that. So in an unbroken run of them, the first one counts
    /// as soon as the clock has reached it.
    ///
    /// - Parameters:
    ///   - followsSender: as that of the operator's stream.
    ///   - current: the operator's stream time, if that is not the store's.
    @inline(__always)
    func streamTime(provenBy eventTime: Int64, for store: PartitionStore, followsSender: Bool, current: Int64? = nil)
        -> Int64
    {
        let least = followsSender ? senderTime : 0
        guard time.leapsIntoFuture(eventTime, from: max(current ?? store.streamTime, senderTime)) else {
            store.firstFutureTime = nil
            return max(eventTime, least)
        }
        isStepInFuture = true
        let first = min(store.firstFutureTime ?? eventTime, eventTime)
        let isReached = !time.isInFuture(first)
        store.firstFutureTime = isReached ? eventTime : first
        return isReached ? max(first, least) : least
    }

    /// Notes that the present record is too late for a store. The late policy is applied at the end of the step.
    func reportLate(for store: String, eventTime: Int64) {
        guard !lateness.contains(where: { $0.store == store }) else { return }
        lateness.append((store: store, eventTime: eventTime))
    }

    /// Whether the lane of a source knows of no record that waits.
    func isDrained(source: Int) -> Bool { lanes.allSatisfy { !$0.plan.sources.contains(source) || $0.isDrained } }

    /// A record that a broker would refuse fails here, where the error policy applies. In the transaction it would stop everything.
    func send(_ record: ProducerRecord) throws(KafkaError) {
        if let limit = settings.maximumTimeAhead, let timestamp = record.timestampMs,
            timestamp > time.wallTime.timestamp,
            .milliseconds(timestamp - time.wallTime.timestamp) > limit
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

    /// Handles the due entries, and the input records that the lanes allow.
    ///
    /// - Returns: false if it has stopped for a commit, because `uncommittedBytes` has reached `limit` or `isTimeOver`. It
    ///   makes at least one step before that.
    func process(at time: TaskTime, limit: Int, isTimeOver: () -> Bool) async throws -> Bool {
        self.time = time
        try keepHouseIfDue()
        var isDone = false
        // Its first record is processed, and stays there until the entries that it has made due are handled.
        var current: TaskInput?
        repeat {
            if let (slot, index) = try takeDueSlot() {
                try await processDue(slot, inStore: index)
                continue
            }
            current.take()?.removeFirst()
            switch try nextStep() {
            case .process(let input):
                guard let record = input.first else { break }
                current = input
                if input.mayBeUnfinished, try wasProcessed(record, of: input) { break }
                try await process(record, stamp: nil, from: input.source)
            case .buffer(let input):
                try moveIntoBuffer(from: input)
            case .release(let input):
                guard let (record, stamp) = try input.buffer?.takeFirst() else { break }
                try await process(record, stamp: stamp, from: input.source)
            case nil:
                isDone = true
            }
        } while !isDone && uncommittedBytes < limit && !isTimeOver()
        if let current { try finishOrHoldFirstRecord(of: current) }
        for signature in signatures { try await signature.update() }
        return isDone
    }

    private func nextStep() throws -> Lane.Step? {
        for lane in lanes {
            if let step = try lane.nextStep(at: time) { return step }
        }
        return nil
    }

    private func wasProcessed(_ record: ConsumerRecord, of input: TaskInput) throws -> Bool {
        input.mayBeUnfinished = false
        return try UnfinishedRecord(record).remove(from: storesWithDueEntries.map(store))
    }

    /// A record from a buffer needs no such care. Its lane moves the offset only when it is asked for a step, after the due entries.
    private func finishOrHoldFirstRecord(of input: TaskInput) throws {
        guard let record = input.first, let store = try storeWithDueResults(),
            !PlantedStreamBug.offsetPassesDueResults.isOn
        else { return input.removeFirst() }
        try UnfinishedRecord(record).write(to: store)
        input.mayBeUnfinished = true
    }

    private func storeWithDueResults() throws -> PartitionStore? {
        for index in storesWithDueEntries
        where plan.stores[index].clock == .eventTime && plan.stores[index].hasDueResults() {
            let store = store(index)
            if let dueTime = try store.earliestDueTime(), dueTime <= store.watermark { return store }
        }
        return nil
    }

    /// It is due on the hour, so that restarts do not put it off.
    private func keepHouseIfDue() throws {
        let interval = Self.housekeepingIntervalMs
        let now = time.wallTime.timestamp
        let due = nextHousekeeping ?? (now / interval + 1) * interval
        nextHousekeeping = due
        guard now >= due else { return }
        // One that comes late must not be followed by the next at once.
        nextHousekeeping = (now + interval * 3 / 2) / interval * interval
        for index in subtopology.stores { try plan.stores[index].keepHouse?(self) }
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

    private func beginStep(headers: [Header], senderTime: Int64, emissionTime: Int64) {
        setSavepoint()
        self.headers = headers
        self.senderTime = senderTime
        self.emissionTime = emissionTime
        isStepInFuture = false
        if !lateness.isEmpty { lateness = [] }
    }

    private func moveIntoBuffer(from input: TaskInput) throws {
        guard let record = input.first, let buffer = input.buffer else { return }
        if try buffer.noteReading(of: record) {
            beginStep(headers: record.headers, senderTime: 0, emissionTime: 0)
            do {
                try Self.requireTimestamp(of: record)
                try buffer.add(record, isInFuture: time.isInFuture(record.timestampMs))
            } catch  where Self.isCausedByRecord(error) {
                try handle(error, of: StepSubject(record))
            }
        }
        input.removeFirst()
    }

    private func process(_ record: ConsumerRecord, stamp: SenderStamp?, from source: Int) async throws {
        beginStep(headers: record.headers, senderTime: stamp?.senderTime ?? 0, emissionTime: stamp?.emissionTime ?? 0)
        counts.records += 1
        do {
            try Self.requireTimestamp(of: record)
            try await plan.sources[source].process(record, self)
        } catch  where Self.isCausedByRecord(error) {
            return try handle(error, of: StepSubject(record))
        }
        if isStepInFuture { counts.futureRecords += 1 }
        if !lateness.isEmpty { try applyLatePolicy(to: StepSubject(record)) }
    }

    private func processDue(_ slot: PartitionStore.Slot, inStore index: Int) async throws {
        let store = store(index)
        let emissionTime = plan.stores[index].clock == .eventTime ? max(store.watermark, 0) : 0
        beginStep(headers: [], senderTime: 0, emissionTime: emissionTime)
        let entry = slot.current
        do {
            try await plan.stores[index].onDue?(slot, self)
        } catch  where Self.isCausedByRecord(error) {
            return try handle(error, of: StepSubject(dueKey: slot.key, entry: entry, of: store.partition))
        }
        if !lateness.isEmpty {
            try applyLatePolicy(to: StepSubject(dueKey: slot.key, entry: entry, of: store.partition))
        }
    }

    private static func requireTimestamp(of record: ConsumerRecord) throws(KafkaError) {
        guard TopologyPlan.validTimestamps.contains(record.timestampMs) else {
            throw KafkaError(.serialization, "it has no timestamp in the years 1970 to 9999")
        }
    }

    // MARK: Records that fail, or are late

    /// A cancellation, a full disk, or a schema registry that is away would make a dead letter of every record.
    static func isCausedByRecord(_ error: any Error) -> Bool {
        if Task.isCancelled || error is CancellationError || error is StreamsError { return false }
        guard let error = error as? KafkaError else { return true }
        return [.serialization, .recordTooLarge, .invalidArgument].contains(error.code)
    }

    /// Applies the error policy to the step that has failed.
    private func handle(_ error: any Error, of subject: StepSubject) throws {
        guard case .deadLetter(let topic) = settings.errorPolicy else {
            throw StreamsError(processing: subject.description, record: subject.record, cause: error)
        }
        for store in stores { store.rollBackToSavepoint() }
        outputs.truncate(to: outputCountAtSavepoint)
        let reason = [
            Header("__streams.errors.exception", "\(type(of: error))"),
            Header("__streams.errors.message", String(decoding: "\(error)".utf8.prefix(500), as: UTF8.self)),
        ]
        try sendLetter(about: subject, to: topic, reason: reason)
        counts.deadLetters += 1
    }

    private func applyLatePolicy(to subject: StepSubject) throws {
        for (store, eventTime) in lateness {
            guard settings.latePolicy == .writeToTopic else {
                let cause = KafkaError(.invalidArgument, "its time \(eventTime) is too late for store \(store)")
                throw StreamsError(processing: subject.description, record: subject.record, cause: cause)
            }
            let reason = [Header("__streams.late.store", store), Header("__streams.late.time", "\(eventTime)")]
            try sendLetter(about: subject, to: plan.lateTopic, reason: reason)
            counts.lateRecords += 1
        }
    }

    /// A letter has the present time, so the topic's retention counts from now.
    private func sendLetter(about subject: StepSubject, to topic: String, reason: [Header]) throws {
        let explanation = subject.origin + reason
        let originalHeaders = headers.filter { header in !explanation.contains { $0.key == header.key } }
        do {
            try send(
                ProducerRecord(
                    topic: topic, key: subject.key, value: subject.value, headers: originalHeaders + explanation))
        } catch {
            // The record is too large with the explanation, which still says where the original is.
            try send(ProducerRecord(topic: topic, value: [], headers: explanation))
        }
    }

    // MARK: Transactions

    /// Forgets the outputs, after they were committed or given up.
    func clearOutputs() {
        outputs.removeAll()
        counts = Counts()
    }

    /// Forgets all that is not committed, including the fetched records.
    func rollBack() {
        clearOutputs()
        for store in stores { store.rollBack() }
        for input in inputs { input.rollBack() }
        for lane in lanes { lane.rollBack() }
    }
}
