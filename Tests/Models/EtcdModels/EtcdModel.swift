import MartletEtcdStore

/// The contents of an etcd cluster, and the order in which they came. A copy is a backup.
struct EtcdModel {
    private struct Lease {
        let seconds: Int
        var end: Int64
    }

    private(set) var revision: Int64 = 1
    private var values: [String: [UInt8]] = [:]
    /// The keys of `values`, in order.
    private var keys: [String] = []
    private var leases: [Int64: Lease] = [:]
    private var newestLease: Int64 = 0
    /// The leases of keys that have one.
    private var owners: [String: Int64] = [:]
    /// All values that were put, for watches.
    private var puts: [(revision: Int64, value: EtcdValue)] = []
    /// The history before this revision is gone.
    private(set) var compacted: Int64 = 0
    var isFull = false

    mutating func run(_ transaction: EtcdTransaction, now: Int64) -> Result<EtcdResponse, EtcdError> {
        for (lease, state) in leases where state.end <= now { endLease(lease) }
        let holds = transaction.conditions.allSatisfy { condition in
            switch condition {
            case .absent(let key): values[key] == nil
            case .present(let key): values[key] != nil
            case .equals(let key, let value): values[key] == value
            }
        }
        let missing = transaction.operations.contains { operation in
            if case .put(_, _, let lease) = operation { lease != 0 && leases[lease] == nil } else { false }
        }
        if holds, missing { return .failure(.refused("requested lease not found")) }
        let operations = holds ? transaction.operations : transaction.otherwise
        let writes = operations.contains { if case .read = $0 { false } else { true } }
        if isFull, operations.contains(where: { if case .put = $0 { true } else { false } }) {
            return .failure(.full("the model has no space"))
        }
        if writes { revision += 1 }
        var reads: [[EtcdValue]] = []
        for operation in operations {
            switch operation {
            case .read(let keys, let limit, let namesOnly): reads.append(read(keys, limit, namesOnly))
            case .put(let key, let value, let lease):
                if values.updateValue(value, forKey: key) == nil { keys.insert(key, at: place(of: key)) }
                owners[key] = lease == 0 ? nil : lease
                puts.append((revision, EtcdValue(key: key, value: value)))
            case .delete(let keys): delete(keys)
            }
        }
        return .success(EtcdResponse(revision: revision, conditionsHeld: holds, reads: reads))
    }

    mutating func makeLease(seconds: Int, now: Int64) -> Int64 {
        newestLease += 1
        leases[newestLease] = Lease(seconds: seconds, end: now + Int64(seconds) * 1_000)
        return newestLease
    }

    /// Returns the time of the lease in seconds; 0 if it is over.
    mutating func renewLease(_ id: Int64, now: Int64) -> Int {
        guard let lease = leases[id], lease.end > now else { return 0 }
        leases[id]?.end = now + Int64(lease.seconds) * 1_000
        return lease.seconds
    }

    mutating func endLease(_ id: Int64) {
        leases[id] = nil
        for (key, owner) in owners where owner == id { delete(EtcdKeys(key)) }
    }

    mutating func compact(before revision: Int64) {
        if revision <= self.revision { compacted = max(compacted, revision) }
    }

    /// The values that were put under a prefix from a revision on.
    func puts(under prefix: String, from first: Int64) -> [(revision: Int64, value: EtcdValue)] {
        let start = puts.lastIndex { $0.revision < first }.map { $0 + 1 } ?? 0
        return puts[start...].filter { $0.value.key.hasPrefix(prefix) }
    }

    private func read(_ wanted: EtcdKeys, _ limit: Int, _ namesOnly: Bool) -> [EtcdValue] {
        keys[places(of: wanted)].prefix(limit == 0 ? .max : limit).map { name in
            EtcdValue(key: name, value: namesOnly ? [] : values[name] ?? [])
        }
    }

    private mutating func delete(_ unwanted: EtcdKeys) {
        let places = places(of: unwanted)
        for key in keys[places] { (values[key], owners[key]) = (nil, nil) }
        keys.removeSubrange(places)
    }

    private func places(of range: EtcdKeys) -> Range<Int> {
        let first = place(of: range.first)
        guard let end = range.end else { return first..<first + (values[range.first] == nil ? 0 : 1) }
        return first..<max(first, place(of: end))
    }

    /// The index of the first key that is not before this one.
    private func place(of key: String) -> Int {
        var (low, high) = (0, keys.count)
        while low < high {
            let middle = (low + high) / 2
            if keys[middle] < key { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
