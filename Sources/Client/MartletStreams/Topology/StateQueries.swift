import FoundationEssentials
import MartletClient

/// Reads the committed state of one key from a partition of its store.
typealias StateReader<Result> = @Sendable (PartitionStore, TimeWindows?) throws -> [Result]

/// What a ``StreamsApplication`` and a ``TestDriver`` have in common for queries.
protocol StateSource {
    var applicationID: String { get }

    /// Applies `read` to the partition that has the key.
    func read<Result: Sendable>(store: String, key: [UInt8], with read: StateReader<Result>) async throws -> [Result]
}

extension StateSource {
    func queryValue<Key, Value>(for key: Key, in store: Store<Key, Value>) async throws -> Value? {
        let codec = StoreCodec(store, applicationID: applicationID)
        let keyBytes = try await codec.encode(key: key)
        let found = try await read(store: store.name, key: keyBytes) { state, _ in
            try state.committedEntry(for: StoreKey.plain(keyBytes)).map { [$0.value] } ?? []
        }
        guard let bytes = found.first else { return nil }
        return try await codec.decode(value: bytes)
    }

    func queryWindows<Key, Value>(for key: Key, in store: WindowStore<Key, Value>, from start: Date?) async throws
        -> [(window: Windowed<Key>, value: Value)]
    {
        try await query(key, in: store.store) { keyBytes, state, windows in
            guard let windows else { throw StreamsError(.invalidTopology, "store \(store.store.name) has no windows") }
            let now = state.committedTimes.streamTime
            let earliest = max(now - windows.grace, start?.milliseconds ?? .min)
            guard earliest < now + windows.size else { return [] }
            return try windows.starts(overlapping: earliest...max(earliest, now)).compactMap { start in
                let entry = try state.committedEntry(for: StoreKey.window(start: start, key: keyBytes))
                return entry.map { StoredWindow(start: start, end: start + windows.size, value: $0.value) }
            }
        }
    }

    func querySessions<Key, Value>(for key: Key, in store: SessionStore<Key, Value>) async throws
        -> [(window: Windowed<Key>, value: Value)]
    {
        try await query(key, in: store.store) { keyBytes, state, _ in
            try Timeline(store: state, key: keyBytes, usesPlainKey: true, readsCommitted: true).all()
        }
    }

    private func query<Key, Value>(
        _ key: Key, in store: Store<Key, Value>,
        find: @Sendable ([UInt8], PartitionStore, TimeWindows?) throws -> [StoredWindow]
    ) async throws -> [(window: Windowed<Key>, value: Value)] {
        let codec = StoreCodec(store, applicationID: applicationID)
        let keyBytes = try await codec.encode(key: key)
        var results: [(window: Windowed<Key>, value: Value)] = []
        for found in try await read(store: store.name, key: keyBytes, with: { try find(keyBytes, $0, $1) }) {
            let window = Windowed(key: key, startMs: found.start, endMs: found.end)
            results.append((window: window, value: try await codec.decode(value: found.value)))
        }
        return results
    }
}

extension TopologyPlan {
    func indexOfStore(named name: String) throws(StreamsError) -> Int {
        guard let index = stores.firstIndex(where: { $0.name == name }) else {
            throw StreamsError(.invalidTopology, "the topology has no store \(name)")
        }
        return index
    }
}
