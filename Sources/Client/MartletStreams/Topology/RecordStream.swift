public import FoundationEssentials
public import MartletClient

/// Records at some point of a ``Topology``. Each method adds an operator behind that point, and a stream may have several.
///
/// The closures run one at a time. One that throws is handled by the application's ``ErrorPolicy``. After a crash or a
/// rebalance they may see a record again, so only their results count exactly once, and not their side effects.
public struct RecordStream<Key: Sendable, Value: Sendable> {
    let plan: TopologyPlan
    let node: Node<Key, Value>
    /// One of the sources from which its records come.
    let source: Int
    /// False after the key may have changed. The records of one key can then be in different tasks.
    let isPartitionedByKey: Bool
    /// Those that can be among its records, or cause some of them.
    private(set) var delayedResults: [DelayedResults]
    /// Whether it has all records of its sources, with their times. Behind a repartitioning, a sender's time then counts as its
    /// stream time, so whether a record is late does not depend on which other keys share its new partition.
    ///
    /// After a filter that would be wrong. The records that remain may all be much older than the others.
    var followsSender: Bool
    /// Whether `withEventTime` has given its records other times than their inputs' timestamps.
    private(set) var hasOwnEventTime: Bool

    /// Changes each value.
    public func mapValues<Output>(_ transform: @escaping (Key, Value) async throws -> Output) -> RecordStream<
        Key, Output
    > {
        chain { key, value, timestamp, task, next in
            try await next.forward(key, transform(key, value), at: timestamp, in: task)
        }
    }

    /// Changes each key and value. Call ``repartition(_:key:value:)`` before an aggregation or a join of the result.
    public func map<NewKey, Output>(_ transform: @escaping (Key, Value) async throws -> (NewKey, Output))
        -> RecordStream<NewKey, Output>
    {
        chain(keepsKey: false) { key, value, timestamp, task, next in
            let (newKey, output) = try await transform(key, value)
            try await next.forward(newKey, output, at: timestamp, in: task)
        }
    }

    /// Makes any number of values of each value.
    public func flatMapValues<Output>(_ transform: @escaping (Key, Value) async throws -> [Output])
        -> RecordStream<Key, Output>
    {
        var outputs: RecordStream<Key, Output> = chain { key, value, timestamp, task, next in
            for output in try await transform(key, value) {
                try await next.forward(key, output, at: timestamp, in: task)
            }
        }
        outputs.followsSender = false
        return outputs
    }

    /// Keeps the records for which `isIncluded` returns true.
    public func filter(_ isIncluded: @escaping (Key, Value) async throws -> Bool) -> Self {
        branch(isIncluded).matching
    }

    /// Keeps the records for which `isIncluded` returns true. Its last argument is the record's event time.
    @_disfavoredOverload
    public func filter(_ isIncluded: @escaping (Key, Value, Date) async throws -> Bool) -> Self {
        split { key, value, timestamp in try await isIncluded(key, value, Date(milliseconds: timestamp)) }.matching
    }

    /// Sends each record to one of two streams.
    public func branch(_ matches: @escaping (Key, Value) async throws -> Bool) -> (matching: Self, others: Self) {
        split { key, value, _ in try await matches(key, value) }
    }

    /// Sends each record to one of two streams. The last argument of `matches` is the record's event time.
    @_disfavoredOverload
    public func branch(_ matches: @escaping (Key, Value, Date) async throws -> Bool) -> (matching: Self, others: Self) {
        split { key, value, timestamp in try await matches(key, value, Date(milliseconds: timestamp)) }
    }

    @inline(__always)
    private func split(_ matches: @escaping (Key, Value, Int64) async throws -> Bool) -> (matching: Self, others: Self)
    {
        var others: Self = makeStream()
        let rest = others.node
        var matching: Self = chain { key, value, timestamp, task, next in
            let target = try await matches(key, value, timestamp) ? next : rest
            try await target.forward(key, value, at: timestamp, in: task)
        }
        matching.followsSender = false
        others.followsSender = false
        return (matching: matching, others: others)
    }

    /// The records of both streams. Their topics must have equally many partitions.
    public func merge(with other: Self) -> Self {
        var merged: Self = makeStream(keepsKey: other.isPartitionedByKey)
        merged.add(recordsOf: other)
        for input in [node, other.node] { input.addOperator(merged.node.forward) }
        return merged
    }

    /// Takes each record's event time from its content, for the windows, joins and timers behind this point.
    ///
    /// The order in which a task takes records from several topics still follows their timestamps. Call it before a
    /// ``repartition(_:key:value:)``, which merges the partitions by the times that their records have there.
    public func withEventTime(_ time: @escaping (Key, Value) throws -> Date) -> Self {
        var timed: Self = chain { key, value, _, task, next in
            try await next.forward(key, value, at: time(key, value).eventTime(), in: task)
        }
        timed.followsSender = false
        timed.hasOwnEventTime = true
        return timed
    }

    /// Writes each record with its event time, and with the headers of the input record that has caused it.
    public func write(to topic: Topic<Key, Value>) {
        plan.require((1...249).contains(topic.name.utf8.count), "the name of a topic has 1 to 249 characters")
        node.addOperator { key, value, timestamp, task in
            var record = try await topic.record(key: key, value: value, headers: task.headers)
            record.timestampMs = timestamp
            try task.send(record)
        }
    }

    /// Writes each record, and a tombstone for each nil.
    @_disfavoredOverload
    public func write<Wrapped>(to topic: Topic<Key, Wrapped>) where Value == Wrapped? {
        write(to: Topic(topic.name, key: topic.keySerde, value: Serde<Value>.optional(topic.valueSerde)))
    }

    /// Calls `body` for each record, at least once.
    public func forEach(_ body: @escaping (Key, Value) async throws -> Void) {
        node.addOperator { key, value, _, _ in try await body(key, value) }
    }
}

extension RecordStream {
    /// A stream in the same subtopology, to which nothing forwards yet.
    func makeStream<NewKey, Output>(keepsKey: Bool = true) -> RecordStream<NewKey, Output> {
        RecordStream<NewKey, Output>(
            plan: plan, node: Node(), source: source, isPartitionedByKey: isPartitionedByKey && keepsKey,
            delayedResults: delayedResults, followsSender: followsSender, hasOwnEventTime: hasOwnEventTime)
    }

    /// The stream to which the windows or sessions of a store forward their results when they close.
    func makeFinalResults<Result>(ofStore name: String) -> RecordStream<Windowed<Key>, Result> {
        var results: RecordStream<Windowed<Key>, Result> = makeStream(keepsKey: false)
        results.add(delayedResults: [DelayedResults("the final results of \(name)")])
        return results
    }

    /// Notes that this stream's records also come from another one, as after a merge.
    mutating func add<Other>(recordsOf other: RecordStream<Key, Other>) {
        plan.merge(source, other.source)
        add(delayedResults: other.delayedResults)
        followsSender = followsSender && other.followsSender
        hasOwnEventTime = hasOwnEventTime || other.hasOwnEventTime
    }

    mutating func add(delayedResults added: [DelayedResults]) {
        for results in added where !delayedResults.contains(results) { delayedResults.append(results) }
    }

    /// Adds an operator, and returns the stream of what it forwards to its last argument.
    @inline(__always)
    func chain<NewKey, Output>(
        keepsKey: Bool = true,
        _ process: @escaping (Key, Value, Int64, StreamTask, Node<NewKey, Output>) async throws -> Void
    ) -> RecordStream<NewKey, Output> {
        let output: RecordStream<NewKey, Output> = makeStream(keepsKey: keepsKey)
        let next = output.node
        node.addOperator { key, value, timestamp, task in
            try await process(key, value, timestamp, task, next)
        }
        return output
    }

    /// Adds the store of an operator on this stream, and returns its index.
    func addStore(named name: String, meaning: StoreMeaning) -> Int {
        requirePartitioning(for: name)
        plan.check(name: name)
        return plan.add(TopologyPlan.StoreDefinition(name: name, source: source, meaning: meaning))
    }

    /// Adds the store of an operator for which a record can be late, and returns its index.
    func addWindowedStore(named name: String, meaning: StoreMeaning) -> Int {
        plan.canHaveLateRecords = true
        for results in delayedResults {
            results.connect(toWindowsOf: name)
            // An operator that may never emit a delayed result reports the problem only when it emits one.
            if results.areCertain, let problem = results.problem { plan.reject(because: problem) }
        }
        return addStore(named: name, meaning: meaning)
    }

    func requirePartitioning(for store: String) {
        plan.require(isPartitionedByKey, "the key has changed before store \(store): call repartition in between")
    }
}

extension Date {
    /// Milliseconds since 1970.
    func eventTime() throws(KafkaError) -> Int64 {
        guard let milliseconds, TopologyPlan.validTimestamps.contains(milliseconds) else {
            throw KafkaError(.serialization, "a time must lie in the years 1970 to 9999")
        }
        return milliseconds
    }
}
