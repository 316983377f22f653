/// The earlier values of a table that is joined, so that a record finds the value of its own time.
///
/// A key's `Timeline` is an undo log: each item has the time of a change, and the value before it. So a lookup takes the first
/// item after its time, or else the present value. A key that has not changed within the history needs no item.
///
/// The present value is the one that was written last. If another one has a later time, that is kept in an item at
/// `endOfTime`.
///
/// An item expires when the store's watermark reaches its time. The watermark follows the slowest join, less the history. It
/// does not follow the table, which is read ahead of its joins by the whole backlog.
final class TableHistory {
    /// How far one join has come.
    private struct Progress {
        var time: Int64 = 0
        /// Whether it has had a record since the last housekeeping. A new join counts as active, since its first
        /// housekeeping may come at once.
        var isActive = true

        init(entry: Entry?) throws(StreamsError) {
            guard let entry else { return }
            var reader = StoreReader(entry.value)
            time = try reader.integer()
            isActive = try reader.integer() == 1
        }

        var entry: Entry {
            var entry = Entry(integer: time)
            entry.value.append(integer: isActive ? 1 : 0)
            return entry
        }
    }

    private static let endOfTime: Int64 = 1 << 59

    private let storeIndex: Int
    private let lengthMs: Int64
    /// For each join, a source of its stream.
    private var joins: [Int] = []

    init(ofStore index: Int, lengthMs: Int64, plan: TopologyPlan) {
        storeIndex = index
        self.lengthMs = lengthMs
        plan.onDueEntry(in: index, hasResults: { false }, removeExpired)
        plan.onHousekeeping(of: index, advanceQuietJoins)
    }

    /// Returns the join's number.
    func addJoin(source: Int) -> Int {
        joins.append(source)
        return joins.count - 1
    }

    /// A table goes on with its history after its join was removed. Otherwise a later join would find outdated items.
    func isKept(in state: PartitionStore) -> Bool { !joins.isEmpty || state.streamTime >= 0 }

    // MARK: Changes

    /// Notes that a key has a value from a time on, until its next change.
    ///
    /// - Parameter replaced: the value that was written before this one.
    func record(_ value: [UInt8]?, replacing replaced: [UInt8]?, for key: [UInt8], at time: Int64, in task: StreamTask)
        throws
    {
        let state = task.store(storeIndex)
        state.raiseStreamTime(to: min(time, task.time.latestEventTime))
        let changes = timeline(of: key, in: state)
        let next = try changes.first(after: time)
        if try changes.last(notAfter: time)?.start != time {
            try changes.insert(StoredWindow(start: time, end: time, value: next?.value ?? Self.encode(replaced)))
        }
        guard let next else { return }
        guard next.start != Self.endOfTime else { return try changes.remove(start: Self.endOfTime) }
        try changes.insert(StoredWindow(start: next.start, end: next.end, value: Self.encode(value)))
        guard try changes.first(after: Self.endOfTime - 1) == nil else { return }
        try changes.insert(StoredWindow(start: Self.endOfTime, end: Self.endOfTime, value: Self.encode(replaced)))
    }

    /// An aggregate includes all earlier records. So its new value cannot be older than the one before it.
    func timeOfAggregate(for key: [UInt8], recordTime: Int64, in task: StreamTask) throws -> Int64 {
        let last = try timeline(of: key, in: task.store(storeIndex)).last(notAfter: Self.endOfTime - 1)?.start ?? 0
        return task.time.leapsIntoFuture(recordTime, from: max(last, task.senderTime)) ? last : max(last, recordTime)
    }

    // MARK: Lookups

    /// Advances a join's time. Returns false if the record is older than the history.
    func admit(_ eventTime: Int64, toJoin number: Int, followsSender: Bool, in task: StreamTask) throws -> Bool {
        let state = task.store(storeIndex)
        let slot = try state.slot(for: StoreKey.joinProgress(number: number))
        var progress = try Progress(entry: slot.current)
        let proven = task.streamTime(
            provenBy: eventTime, for: state, followsSender: followsSender, current: progress.time)
        if proven > progress.time || !progress.isActive {
            progress.time = max(progress.time, proven)
            progress.isActive = true
            try state.write(progress.entry, to: slot)
            try advanceWatermark(of: state)
        }
        return eventTime >= max(progress.time - lengthMs, state.watermark)
    }

    func value(for key: [UInt8], at time: Int64, in task: StreamTask) throws -> [UInt8]? {
        let state = task.store(storeIndex)
        if !PlantedStreamBug.joinSeesLatestValue.isOn, let next = try timeline(of: key, in: state).first(after: time) {
            return next.value.isEmpty ? nil : Array(next.value.dropFirst())
        }
        return try state.slot(for: StoreKey.plain(key)).current?.value
    }

    // MARK: Expiry

    private func advanceWatermark(of state: PartitionStore) throws {
        var slowest = joins.isEmpty ? state.streamTime : .max
        for number in joins.indices {
            let progress = try Progress(entry: state.slot(for: StoreKey.joinProgress(number: number)).current)
            slowest = min(slowest, progress.time)
        }
        state.advanceWatermark(to: slowest - lengthMs)
    }

    /// Moves the joins that have had no record since the last call up to the table's time. Beside a quiet stream, the history
    /// would otherwise grow for ever.
    private func advanceQuietJoins(in task: StreamTask) throws {
        let state = task.store(storeIndex)
        guard isKept(in: state) else { return }
        for (number, source) in joins.enumerated() {
            let slot = try state.slot(for: StoreKey.joinProgress(number: number))
            var progress = try Progress(entry: slot.current)
            if !progress.isActive, task.isDrained(source: source) {
                progress.time = max(progress.time, state.streamTime)
            }
            progress.isActive = false
            try state.write(progress.entry, to: slot)
        }
        try advanceWatermark(of: state)
    }

    private func removeExpired(_ page: PartitionStore.Slot, in task: StreamTask) async throws {
        _ = try timeline(of: StoreKey.parse(page.key).key, in: task.store(storeIndex)).removeFirst(of: page)
    }

    private func timeline(of key: [UInt8], in state: PartitionStore) -> Timeline {
        Timeline(store: state, key: key, usesPlainKey: false)
    }

    /// No bytes stand for a missing value.
    private static func encode(_ value: [UInt8]?) -> [UInt8] { value.map { [1] + $0 } ?? [] }
}
