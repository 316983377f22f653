extension RecordStream {
    /// Folds the values of each key into one for each session.
    ///
    /// A record whose session would be closed already is dropped. The metric `kafka_streams_late_records_total` counts that.
    ///
    /// - Parameters:
    ///   - store: defines the sessions, and keeps the results of the open ones.
    ///   - initial: the result of a session before its first record.
    ///   - update: adds a value to a session's result.
    ///   - merge: adds the result of a later session to that of an earlier one, when a record connects them.
    @discardableResult
    public func aggregate<Result>(
        in store: SessionStore<Key, Result>, initial: Result,
        update: @escaping (inout Result, Value) async throws -> Void,
        merge: @escaping (inout Result, Result) async throws -> Void
    ) -> WindowedTable<Key, Result> {
        let name = store.store.name
        let index = addWindowedStore(named: name)
        let codec = StoreCodec(store.store, applicationID: plan.applicationID)
        let gap = plan.milliseconds(store.gap, of: "the gap of \(name)", minimum: .milliseconds(1))
        let retention = gap + plan.milliseconds(store.grace, of: "the grace of \(name)")
        let changes: RecordStream<Windowed<Key>, Result?> = chain(keepsKey: false) {
            key, value, timestamp, task, next in
            let state = task.store(index)
            state.advanceStreamTime(to: timestamp)
            let slot = try state.slot(for: StoreKey.plain(await codec.encode(key: key)))
            let open = try StoredWindow.sessions(in: slot.current)
            let isReached = { (session: StoredWindow) in
                session.end >= timestamp - gap && session.start <= timestamp + gap
            }
            let reached = open.filter(isReached)
            let start = min(timestamp, reached.first?.start ?? timestamp)
            let end = max(timestamp, reached.last?.end ?? timestamp)
            guard end + retention >= state.watermark else {
                task.lateRecordCount += 1
                return
            }
            var result = try await codec.decode(value: reached.first?.value, or: initial)
            for later in reached.dropFirst() { try await merge(&result, codec.decode(value: later.value)) }
            try await update(&result, value)
            let merged = StoredWindow(start: start, end: end, value: try await codec.encode(value: result))
            try state.write(
                StoredWindow.entry(of: open.filter { !isReached($0) } + [merged], closingAfter: retention), to: slot)
            for replaced in reached where replaced.start != start || replaced.end != end {
                let windowed = Windowed(key: key, startMs: replaced.start, endMs: replaced.end)
                try await next.forward(windowed, nil, at: timestamp, in: task)
            }
            try await next.forward(Windowed(key: key, startMs: start, endMs: end), result, at: timestamp, in: task)
        }
        let finalResults: RecordStream<Windowed<Key>, Result> = makeFinalResults(ofStore: name)
        let next = finalResults.node
        plan.onDueEntry(in: index) { slot, task in
            var open = try StoredWindow.sessions(in: slot.current)
            guard !open.isEmpty else { throw StoreReader.malformed }
            let closed = open.removeFirst()
            try task.store(index).write(StoredWindow.entry(of: open, closingAfter: retention), to: slot)
            task.setSavepoint()
            guard next.hasOperators else { return }
            let key = try await codec.decode(key: StoreKey.parse(slot.key).key)
            let windowed = Windowed(key: key, startMs: closed.start, endMs: closed.end)
            try await next.forward(windowed, codec.decode(value: closed.value), at: closed.end, in: task)
        }
        return WindowedTable(changes: changes, finalResults: finalResults)
    }

    /// Counts the records of each key in each session.
    @discardableResult
    public func count(in store: SessionStore<Key, Int64>) -> WindowedTable<Key, Int64> {
        aggregate(in: store, initial: 0, update: { count, _ in count += 1 }, merge: { count, other in count += other })
    }
}
