public import FoundationEssentials
import MartletClient

/// The state and the timer of one key, while one of its records or its timer is handled.
public struct KeyContext<Key: Sendable, State: Sendable, Output: Sendable> {
    public let key: Key
    /// The record's event time, or the time for which the timer was set. Results get it as their event time.
    public let time: Date
    /// The present time by the operator's ``TimerClock``.
    public let now: Date
    /// Nil is no state. Setting it to nil also removes the timer.
    public var state: State?
    /// When the key's timer fires. It is nil while that timer is handled. Only a key with a state has a timer.
    public var timer: Date?

    fileprivate var outputs: [Output] = []

    /// Adds a record with this key to the resulting stream.
    public mutating func emit(_ output: Output) { outputs.append(output) }
}

extension RecordStream {
    /// Runs your own logic with a state and a timer for each key. Both survive restarts and rebalances.
    ///
    /// A timer by event time fires after the first record whose time is at least its own. If that record has the same key
    /// and moves the timer, it does not fire.
    ///
    /// - Parameters:
    ///   - store: keeps the states.
    ///   - clock: which time makes the timers fire.
    ///   - onRecord: handles a record.
    ///   - onTimer: handles a timer. It may set the timer again, to a later time. If it emits a result that could make
    ///     records late for a window, the application stops with `invalidTopology`. See <doc:TimeAndJoins>.
    public func process<State, Output>(
        in store: Store<Key, State>, clock: TimerClock = .eventTime,
        onRecord: @escaping (Value, inout KeyContext<Key, State, Output>) async throws -> Void,
        onTimer: @escaping (inout KeyContext<Key, State, Output>) async throws -> Void = { _ in }
    ) -> RecordStream<Key, Output> {
        let codec = StoreCodec(store, applicationID: plan.applicationID)
        let shape = "values with timers by \(clock == .eventTime ? "event time" : "the wall clock")"
        let index = addStore(named: store.name, meaning: codec.meaning(shape: shape))
        let delayed = DelayedResults(
            "the results of the timers of \(store.name)", areCertain: false, areOrdered: clock == .eventTime)
        var output: RecordStream<Key, Output> = makeStream()
        output.add(delayedResults: [delayed])
        output.followsSender = false
        let next = output.node

        func run(
            key: Key, slot: PartitionStore.Slot, time: Int64, task: StreamTask,
            body: (inout KeyContext<Key, State, Output>) async throws -> Void
        ) async throws {
            let state = task.store(index)
            var context = KeyContext<Key, State, Output>(
                key: key, time: Date(milliseconds: time), now: Date(milliseconds: task.time(by: clock, of: state)),
                timer: slot.current?.dueTime.map(Date.init(milliseconds:)))
            if let entry = slot.current { context.state = try await codec.decode(value: entry.value) }
            try await body(&context)
            if let value = context.state {
                let entry = try Entry(value: await codec.encode(value: value), dueTime: context.timer?.eventTime())
                try state.write(entry, to: slot)
            } else {
                try state.write(nil, to: slot)
            }
            for result in context.outputs { try await next.forward(key, result, at: time, in: task) }
        }

        node.addOperator { key, value, timestamp, task in
            let state = task.store(index)
            state.advanceStreamTime(to: task.streamTime(provenBy: timestamp, for: state, followsSender: false))
            let slot = try state.slot(for: StoreKey.plain(await codec.encode(key: key)))
            try await run(key: key, slot: slot, time: timestamp, task: task) { try await onRecord(value, &$0) }
        }
        plan.onDueEntry(in: index, by: clock, hasResults: { true }) { slot, task in
            guard let entry = slot.current, let dueTime = entry.dueTime else { return }
            try task.store(index).write(Entry(value: entry.value), to: slot)
            task.setSavepoint()
            let key = try await codec.decode(key: StoreKey.parse(slot.key).key)
            try await run(key: key, slot: slot, time: dueTime, task: task) { context in
                try await onTimer(&context)
                if let problem = delayed.problem, !context.outputs.isEmpty {
                    throw StreamsError(.invalidTopology, problem)
                }
                if let timer = try context.timer?.eventTime(), timer <= dueTime {
                    throw KafkaError(.invalidArgument, "a timer that fires can only be set to a later time")
                }
            }
        }
        return output
    }
}
