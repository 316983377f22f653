/// The results of an aggregation in windows.
///
/// Both streams have the window in their key. So they need a ``RecordStream/repartition(_:key:value:)`` before another
/// aggregation or a join.
public struct WindowedTable<Key: Sendable, Value: Sendable> {
    /// Every update of a window's result, with the time of the record that has caused it. Nil removes a session that was
    /// merged into a longer one.
    public let changes: RecordStream<Windowed<Key>, Value?>
    /// The result of each window, when the stream time has closed it. Its event time is the window's last millisecond.
    ///
    /// It cannot lead to another window, a session or a join of two streams. See <doc:TimeAndJoins>.
    public let finalResults: RecordStream<Windowed<Key>, Value>
}

extension TimeWindows {
    /// A record is added to each window that has it, so this limits the work for one record.
    private static let maximumOverlap: Int64 = 10_000

    fileprivate init<Key, Value>(of store: WindowStore<Key, Value>, plan: TopologyPlan) {
        let name = store.store.name
        size = plan.milliseconds(store.size, of: "the size of \(name)", minimum: .milliseconds(1))
        advance = plan.milliseconds(store.advance, of: "the advance of \(name)", minimum: .milliseconds(1))
        grace = plan.milliseconds(store.grace, of: "the grace of \(name)")
        plan.require(
            advance <= size && size / advance <= Self.maximumOverlap,
            "the advance of \(name) must be between its size and a 10,000th of that")
    }
}

extension RecordStream {
    /// Folds the values of each key into one for each tumbling or hopping window.
    ///
    /// A record is left out of the windows that are closed already, and the application's ``LatePolicy`` applies to it.
    ///
    /// - Parameters:
    ///   - store: defines the windows, and keeps the results of the open ones.
    ///   - initial: the result of a window before its first record.
    ///   - update: adds a value to a window's result.
    @discardableResult
    public func aggregate<Result>(
        in store: WindowStore<Key, Result>, initial: Result,
        update: @escaping (inout Result, Value) async throws -> Void
    ) -> WindowedTable<Key, Result> {
        let name = store.store.name
        let codec = StoreCodec(store.store, applicationID: plan.applicationID)
        let windows = TimeWindows(of: store, plan: plan)
        var meaning = codec.meaning(
            shape: "windows of \(windows.size) ms every \(windows.advance) ms with a grace of \(windows.grace) ms")
        meaning.fits = { key, entry in
            let start = try StoreKey.parse(key).start
            return start % windows.advance == 0 && entry.dueTime == windows.closingTime(start: start)
        }
        let index = addWindowedStore(named: name, meaning: meaning)
        let followsSender = followsSender && !PlantedStreamBug.windowIgnoresSenderTime.isOn
        plan.timeWindows[index] = windows
        let changes: RecordStream<Windowed<Key>, Result?> = chain(keepsKey: false) {
            key, value, timestamp, task, next in
            let state = task.store(index)
            state.advanceStreamTime(to: task.streamTime(provenBy: timestamp, for: state, followsSender: followsSender))
            let keyBytes = try await codec.encode(key: key)
            for start in windows.starts(overlapping: timestamp...timestamp) {
                let closingTime = windows.closingTime(start: start)
                guard closingTime > state.watermark else {
                    task.reportLate(for: name, eventTime: timestamp)
                    continue
                }
                let slot = try state.slot(for: StoreKey.window(start: start, key: keyBytes))
                var result = try await codec.decode(value: slot.current?.value, or: initial)
                try await update(&result, value)
                try state.write(Entry(value: await codec.encode(value: result), dueTime: closingTime), to: slot)
                let windowed = Windowed(key: key, startMs: start, endMs: start + windows.size)
                try await next.forward(windowed, result, at: timestamp, in: task)
            }
        }
        let finalResults: RecordStream<Windowed<Key>, Result> = makeFinalResults(ofStore: name)
        let next = finalResults.node
        plan.onDueEntry(in: index, hasResults: { next.hasOperators }) { slot, task in
            guard let entry = slot.current else { return }
            try task.store(index).write(nil, to: slot)
            task.setSavepoint()
            guard next.hasOperators else { return }
            let (start, keyBytes) = try StoreKey.parse(slot.key)
            let windowed = Windowed(
                key: try await codec.decode(key: keyBytes), startMs: start, endMs: start + windows.size)
            try await next.forward(windowed, codec.decode(value: entry.value), at: windowed.endMs - 1, in: task)
        }
        return WindowedTable(changes: changes, finalResults: finalResults)
    }

    /// Counts the records of each key in each tumbling or hopping window.
    @discardableResult
    public func count(in store: WindowStore<Key, Int64>) -> WindowedTable<Key, Int64> {
        aggregate(in: store, initial: 0) { count, _ in count += 1 }
    }
}
