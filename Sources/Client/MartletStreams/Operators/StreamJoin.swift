import MartletClient

extension RecordStream {
    /// Combines each pair of records that have the same key and are close in time. A result has the later of their times.
    ///
    /// The topics of both streams must have equally many partitions, and the same partitioner. A record is late if some of
    /// its matches may have expired. It still gets the others, and the application's ``LatePolicy`` applies to it.
    public func join<Other, Output>(
        _ other: RecordStream<Key, Other>, in store: JoinStore<Key, Value, Other>,
        _ combine: @escaping (Value, Other) async throws -> Output
    ) -> RecordStream<Key, Output> {
        join(other, in: store, combine: combine, leftAlone: nil, rightAlone: nil)
    }

    /// As the inner join of two streams. A record of this stream that finds no match is combined with nil, once the
    /// stream time has passed its window and the grace period.
    ///
    /// The result cannot lead through a repartitioning to a window, a session or another join of two streams.
    /// See <doc:TimeAndJoins>.
    public func leftJoin<Other, Output>(
        _ other: RecordStream<Key, Other>, in store: JoinStore<Key, Value, Other>,
        _ combine: @escaping (Value, Other?) async throws -> Output
    ) -> RecordStream<Key, Output> {
        join(
            other, in: store, combine: { try await combine($0, $1) }, leftAlone: { try await combine($0, nil) },
            rightAlone: nil)
    }

    /// As the left join of two streams, for the records of both that find no match.
    public func outerJoin<Other, Output>(
        _ other: RecordStream<Key, Other>, in store: JoinStore<Key, Value, Other>,
        _ combine: @escaping (Value?, Other?) async throws -> Output
    ) -> RecordStream<Key, Output> {
        join(
            other, in: store, combine: { try await combine($0, $1) }, leftAlone: { try await combine($0, nil) },
            rightAlone: { try await combine(nil, $0) })
    }

    private func join<Other, Output>(
        _ other: RecordStream<Key, Other>, in store: JoinStore<Key, Value, Other>,
        combine: @escaping (Value, Other) async throws -> Output,
        leftAlone: ((Value) async throws -> Output)?, rightAlone: ((Other) async throws -> Output)?
    ) -> RecordStream<Key, Output> {
        var output: RecordStream<Key, Output> = makeStream()
        output.add(recordsOf: other)
        output.followsSender = false
        if leftAlone != nil || rightAlone != nil {
            output.add(delayedResults: [DelayedResults("the records without a match in \(store.name)")])
        }
        let window = JoinWindow(
            name: store.name,
            within: plan.milliseconds(store.within, of: "the window of \(store.name)"),
            grace: plan.milliseconds(store.grace, of: "the grace of \(store.name)"))
        plan.require(window.retention > 0, "the window or the grace of \(store.name) must be at least 1 ms")
        let left = JoinSide(
            of: self, store: Store("\(store.name)-left", key: store.key, value: store.left), window: window,
            output: output.node, alone: leftAlone)
        let right = JoinSide(
            of: other, store: Store("\(store.name)-right", key: store.key, value: store.right), window: window,
            output: output.node, alone: rightAlone)
        node.addOperator { key, value, timestamp, task in
            try await left.process(key, value, at: timestamp, in: task, other: right, combine: combine)
        }
        other.node.addOperator { key, value, timestamp, task in
            try await right.process(key, value, at: timestamp, in: task, other: left) { try await combine($1, $0) }
        }
        return output
    }
}

/// The times of a join, in milliseconds. They follow Kafka Streams 4.3.
private struct JoinWindow {
    let name: String
    let within: Int64
    let grace: Int64

    /// A record is kept until its own stream has moved on by this much.
    var retention: Int64 { 2 * within + grace }
    /// A stream's records are stored by key and by periods of this length, so a window touches at most three of them.
    var period: Int64 { max(within, 1) }

    func periodStarts(around timestamp: Int64) -> StrideThrough<Int64> {
        stride(from: periodStart(of: max(0, timestamp - within)), through: timestamp + within, by: Int(period))
    }

    func periodStart(of timestamp: Int64) -> Int64 { timestamp / period * period }
}

/// One stream of a join.
///
/// Its store has an entry for each record, and one with their count for each key and period. Keeping a period's records in
/// one entry would write all of them to the changelog for each new one. If records without a match have a result, they
/// also wait in a second store, whose stream time follows both streams.
private struct JoinSide<Key: Sendable, Value: Sendable, Output> {
    private let window: JoinWindow
    private let codec: StoreCodec<Key, Value>
    private let output: Node<Key, Output>
    private let followsSender: Bool
    private let records: Int
    private let unmatched: (store: Int, combine: (Value) async throws -> Output)?

    init(
        of stream: RecordStream<Key, Value>, store: Store<Key, Value>, window: JoinWindow, output: Node<Key, Output>,
        alone: ((Value) async throws -> Output)?
    ) {
        self.window = window
        self.output = output
        codec = StoreCodec(store, applicationID: stream.plan.applicationID)
        followsSender = stream.followsSender
        let meaning = codec.meaning(
            shape: "records that are joined within \(window.within) ms with a grace of \(window.grace) ms")
        // Due entries are handled in this order, so a waiting record is gone before the count of its period.
        unmatched = alone.map {
            (store: stream.addStore(named: "\(store.name)-unmatched", meaning: meaning), combine: $0)
        }
        records = stream.addWindowedStore(named: store.name, meaning: meaning)
        stream.plan.onDueEntry(in: records, hasResults: { false }, removeExpired)
        if let unmatched { stream.plan.onDueEntry(in: unmatched.store, hasResults: { true }, forwardUnmatched) }
    }

    func process<Other>(
        _ key: Key, _ value: Value, at timestamp: Int64, in task: StreamTask, other: JoinSide<Key, Other, Output>,
        combine: (Value, Other) async throws -> Output
    ) async throws {
        let streamTime = task.streamTime(provenBy: timestamp, for: task.store(records), followsSender: followsSender)
        task.store(records).advanceStreamTime(to: streamTime)
        advanceUnmatched(to: streamTime, in: task)
        other.advanceUnmatched(to: streamTime, in: task)
        let lastWaitingTime = timestamp + window.within + window.grace
        if lastWaitingTime <= task.store(other.records).watermark {
            task.reportLate(for: window.name, eventTime: timestamp)
        }
        var stored: [UInt8] = []
        stored.append(integer: timestamp)
        stored += try await codec.encode(value: value)
        let storeKey = try add(stored, key: await codec.encode(key: key), at: timestamp, in: task)

        // A serde's bytes may depend on its topic, as a schema's id does. So each store encodes the key for itself.
        let matches = try other.takeMatches(of: await other.codec.encode(key: key), at: timestamp, in: task)
        for match in matches {
            let result = try await combine(value, other.codec.decode(value: match.value))
            try await output.forward(key, result, at: max(timestamp, match.timestamp), in: task)
        }
        guard matches.isEmpty, let unmatched else { return }
        let waiting = task.store(unmatched.store)
        if lastWaitingTime < waiting.watermark {
            try await output.forward(key, unmatched.combine(value), at: timestamp, in: task)
        } else {
            try waiting.write(Entry(value: stored, dueTime: lastWaitingTime + 1), to: waiting.slot(for: storeKey))
        }
    }

    private func advanceUnmatched(to timestamp: Int64, in task: StreamTask) {
        if let unmatched { task.store(unmatched.store).advanceStreamTime(to: timestamp) }
    }

    /// Stores a record, and returns its key in the store.
    private func add(_ stored: [UInt8], key: [UInt8], at timestamp: Int64, in task: StreamTask) throws -> [UInt8] {
        let state = task.store(records)
        let start = window.periodStart(of: timestamp)
        let counter = try state.slot(for: StoreKey.window(start: start, key: key))
        let number = try counter.current?.integer() ?? 0
        // The count outlasts the period's records, including those that wait for a match, so no number is used twice.
        try state.write(Entry(integer: number + 1, dueTime: start + window.period + window.retention + 1), to: counter)
        let storeKey = StoreKey.windowRecord(start: start, number: number, key: key)
        try state.write(Entry(value: stored, dueTime: timestamp + window.retention), to: state.slot(for: storeKey))
        return storeKey
    }

    /// Returns this side's records that match one of the other side, in the order of their times. They stop waiting.
    private func takeMatches(of key: [UInt8], at timestamp: Int64, in task: StreamTask) throws
        -> [(timestamp: Int64, value: [UInt8])]
    {
        let state = task.store(records)
        var matches: [(timestamp: Int64, value: [UInt8])] = []
        for start in window.periodStarts(around: timestamp) {
            let count = try state.slot(for: StoreKey.window(start: start, key: key)).current?.integer() ?? 0
            for number in 0..<count {
                let storeKey = StoreKey.windowRecord(start: start, number: number, key: key)
                guard let entry = try state.slot(for: storeKey).current else { continue }
                var reader = StoreReader(entry.value)
                let time = try reader.integer()
                guard abs(time - timestamp) <= window.within else { continue }
                matches.append((timestamp: time, value: reader.rest))
                guard let waiting = unmatched.map({ task.store($0.store) }) else { continue }
                try waiting.write(nil, to: waiting.slot(for: storeKey))
            }
        }
        return matches.sorted { $0.timestamp < $1.timestamp }
    }

    private func removeExpired(_ slot: PartitionStore.Slot, in task: StreamTask) async throws {
        try task.store(records).write(nil, to: slot)
    }

    private func forwardUnmatched(_ slot: PartitionStore.Slot, in task: StreamTask) async throws {
        guard let unmatched, let entry = slot.current else { return }
        try task.store(unmatched.store).write(nil, to: slot)
        task.setSavepoint()
        var reader = StoreReader(entry.value)
        let timestamp = try reader.integer()
        let key = try await codec.decode(key: StoreKey.parse(slot.key).key)
        let result = try await unmatched.combine(codec.decode(value: reader.rest))
        try await output.forward(key, result, at: timestamp, in: task)
    }
}
