extension RecordStream {
    /// Folds the values of each key into one for each session.
    ///
    /// A record whose session would be closed already is left out, and the application's ``LatePolicy`` applies to it.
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
        let codec = StoreCodec(store.store, applicationID: plan.applicationID)
        let gap = plan.milliseconds(store.gap, of: "the gap of \(name)", minimum: .milliseconds(1))
        let retention = gap + plan.milliseconds(store.grace, of: "the grace of \(name)")
        var meaning = codec.meaning(shape: "sessions with a gap of \(gap) ms and a grace of \(retention - gap) ms")
        meaning.fits = { _, page in
            try page.dueTime == nil || page.dueTime == StoredWindow.list(in: page).first.map { $0.end + retention }
        }
        let index = addWindowedStore(named: name, meaning: meaning)
        let followsSender = followsSender
        let changes: RecordStream<Windowed<Key>, Result?> = chain(keepsKey: false) {
            key, value, timestamp, task, next in
            let state = task.store(index)
            state.advanceStreamTime(to: task.streamTime(provenBy: timestamp, for: state, followsSender: followsSender))
            let open = Timeline(
                store: state, key: try await codec.encode(key: key), usesPlainKey: true, retention: retention)
            let reached = try open.sessions(reachedBy: timestamp, gap: gap)
            let start = min(timestamp, reached.first?.start ?? timestamp)
            let end = max(timestamp, reached.last?.end ?? timestamp)
            guard end + retention >= state.watermark else {
                task.reportLate(for: name, eventTime: timestamp)
                return
            }
            var result = try await codec.decode(value: reached.first?.value, or: initial)
            for later in reached.dropFirst() { try await merge(&result, codec.decode(value: later.value)) }
            try await update(&result, value)
            let merged = StoredWindow(start: start, end: end, value: try await codec.encode(value: result))
            for replaced in reached where replaced.start != start { try open.remove(start: replaced.start) }
            try open.insert(merged)
            for replaced in reached where replaced.start != start || replaced.end != end {
                let windowed = Windowed(key: key, startMs: replaced.start, endMs: replaced.end)
                try await next.forward(windowed, nil, at: timestamp, in: task)
            }
            try await next.forward(Windowed(key: key, startMs: start, endMs: end), result, at: timestamp, in: task)
        }
        let finalResults: RecordStream<Windowed<Key>, Result> = makeFinalResults(ofStore: name)
        let next = finalResults.node
        plan.onDueEntry(in: index, hasResults: { next.hasOperators }) { page, task in
            let keyBytes = try StoreKey.parse(page.key).key
            let open = Timeline(store: task.store(index), key: keyBytes, usesPlainKey: true, retention: retention)
            let closed = try open.removeFirst(of: page)
            task.setSavepoint()
            guard next.hasOperators else { return }
            let key = try await codec.decode(key: keyBytes)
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

extension Timeline {
    /// The sessions that a record would join, the earliest first.
    fileprivate func sessions(reachedBy time: Int64, gap: Int64) throws -> [StoredWindow] {
        var reached: [StoredWindow] = []
        while let session = try last(notAfter: reached.first.map { $0.start - 1 } ?? time + gap),
            session.end >= time - gap
        {
            reached.insert(session, at: 0)
        }
        return reached
    }
}
