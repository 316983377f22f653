public import MartletClient

/// The latest value of each key. It comes from a topic, or from an aggregation.
public struct Table<Key: Sendable, Value: Sendable> {
    /// Every update of the table. Nil is a deletion.
    public let changes: RecordStream<Key, Value?>

    fileprivate let storeName: String
    fileprivate let codec: StoreCodec<Key, Value>
    fileprivate let history: TableHistory

    fileprivate func value(for key: Key, at time: Int64, in task: StreamTask) async throws -> Value? {
        guard let bytes = try history.value(for: await codec.encode(key: key), at: time, in: task) else { return nil }
        return try await codec.decode(value: bytes)
    }
}

extension TopologyBuilder {
    /// The latest value of each key of a topic, kept in `store`. A tombstone deletes its key.
    @discardableResult
    public func table<Key, Value>(from topic: Topic<Key, Value>, in store: Store<Key, Value>) -> Table<Key, Value> {
        stream(from: Topic(topic.name, key: topic.keySerde, value: .optional(topic.valueSerde))).table(in: store)
    }
}

extension RecordStream {
    /// Keeps the latest value of each key. Nil deletes the key.
    @discardableResult
    public func table<Wrapped>(in store: Store<Key, Wrapped>) -> Table<Key, Wrapped> where Value == Wrapped? {
        makeTable(in: store, isAggregate: false) { value, _, _ in value }
    }

    /// Folds the values of each key into one.
    ///
    /// - Parameters:
    ///   - store: keeps the results.
    ///   - initial: the result of a key before its first record.
    ///   - update: adds a value to its key's result.
    @discardableResult
    public func aggregate<Result>(
        in store: Store<Key, Result>, initial: Result, update: @escaping (inout Result, Value) async throws -> Void
    ) -> Table<Key, Result> {
        makeTable(in: store, isAggregate: true) { value, stored, codec in
            var result = try await codec.decode(value: stored, or: initial)
            try await update(&result, value)
            return result
        }
    }

    /// Counts the records of each key.
    @discardableResult
    public func count(in store: Store<Key, Int64>) -> Table<Key, Int64> {
        aggregate(in: store, initial: 0) { count, _ in count += 1 }
    }

    private func makeTable<Result>(
        in store: Store<Key, Result>, isAggregate: Bool,
        compute: @escaping (Value, _ stored: [UInt8]?, StoreCodec<Key, Result>) async throws -> Result?
    ) -> Table<Key, Result> {
        let codec = StoreCodec(store, applicationID: plan.applicationID)
        let index = addStore(named: store.name, meaning: codec.meaning(shape: "values"))
        let history = TableHistory(
            ofStore: index, lengthMs: plan.milliseconds(store.history, of: "the history of \(store.name)"), plan: plan)
        let changes: RecordStream<Key, Result?> = chain { key, value, timestamp, task, next in
            let state = task.store(index)
            let keyBytes = try await codec.encode(key: key)
            let slot = try state.slot(for: StoreKey.plain(keyBytes))
            let replaced = slot.current?.value
            let result = try await compute(value, replaced, codec)
            var bytes: [UInt8]?
            if let result { bytes = try await codec.encode(value: result) }
            try state.write(bytes.map { Entry(value: $0) }, to: slot)
            if history.isKept(in: state) {
                var time = max(timestamp, task.emissionTime)
                if isAggregate { time = try history.timeOfAggregate(for: keyBytes, recordTime: time, in: task) }
                try history.record(bytes, replacing: replaced, for: keyBytes, at: time, in: task)
            }
            try await next.forward(key, result, at: timestamp, in: task)
        }
        return Table(changes: changes, storeName: store.name, codec: codec, history: history)
    }

    /// Joins each record with the value that the table had for its key at the record's time. A record without one is dropped.
    ///
    /// A record that is older than the `history` of the table's ``Store`` is left out, and the application's ``LatePolicy``
    /// applies to it.
    ///
    /// A change of the table has no result. The topics of both must have equally many partitions, and the same partitioner.
    public func join<Other, Output>(
        _ table: Table<Key, Other>, _ combine: @escaping (Value, Other) async throws -> Output
    ) -> RecordStream<Key, Output> {
        leftJoin(table) { ($0, $1) }.flatMapValues { _, pair in
            guard let other = pair.1 else { return [] }
            return [try await combine(pair.0, other)]
        }
    }

    /// As the inner join with a table, but a record whose key the table lacks is combined with nil.
    public func leftJoin<Other, Output>(
        _ table: Table<Key, Other>, _ combine: @escaping (Value, Other?) async throws -> Output
    ) -> RecordStream<Key, Output> {
        requirePartitioning(for: table.storeName)
        plan.join(stream: source, table: table.changes.source)
        let number = table.history.addJoin(source: source)
        let followsSender = followsSender
        return chain { key, value, timestamp, task, next in
            guard try table.history.admit(timestamp, toJoin: number, followsSender: followsSender, in: task) else {
                return task.reportLate(for: table.storeName, eventTime: timestamp)
            }
            let output = try await combine(value, table.value(for: key, at: timestamp, in: task))
            try await next.forward(key, output, at: timestamp, in: task)
        }
    }
}
