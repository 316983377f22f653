import MartletClocks

/// The budgets for creating and deleting partitions (KIP-599), kept by the thread that decides on these requests.
public struct MutationQuotas: Sendable {
    /// The budget of a client while one of its requests is decided on.
    public struct Budget: Sendable {
        private let quota: ClientQuota
        /// Whether a request above the quota is refused. If not, it is carried out, and the client has to pause after
        /// it.
        private let isStrict: Bool
        private let window: QuotaWindow
        private let now: MonotonicTime
        fileprivate var bucket: TokenBucket
        /// How long the client has to pause, in milliseconds.
        public private(set) var throttleMs: Int64 = 0

        fileprivate init(
            _ bucket: TokenBucket, _ quota: ClientQuota, isStrict: Bool, now: MonotonicTime, _ window: QuotaWindow
        ) {
            self.bucket = bucket
            self.quota = quota
            self.isStrict = isStrict
            self.now = now
            self.window = window
        }

        fileprivate var key: QuotaKey { quota.key }

        /// Takes this number of partitions from the budget, and returns whether they may be created or deleted. Any
        /// number is allowed while the bucket is not empty; it may leave a debt.
        public mutating func permits(_ partitions: Int) -> Bool {
            if isStrict {
                throttleMs = bucket.throttleMs(quota.limit, now: now, window)
                guard throttleMs == 0 else { return false }
            }
            bucket.consume(Double(partitions), quota.limit, now: now, window)
            if !isStrict { throttleMs = bucket.throttleMs(quota.limit, now: now, window) }
            return true
        }
    }

    private struct Entry {
        var bucket = TokenBucket()
        var lastUse: MonotonicTime
    }

    private let window: QuotaWindow
    private let capacity: Int
    private var entries: [QuotaKey: Entry] = [:]

    public init(window: QuotaWindow, capacity: Int = 10_000) {
        self.window = window
        self.capacity = max(capacity, 1)
    }

    public func budget(_ quota: ClientQuota, isStrict: Bool, now: MonotonicTime) -> Budget {
        Budget(entries[quota.key]?.bucket ?? TokenBucket(), quota, isStrict: isStrict, now: now, window)
    }

    /// Stores the budget after the decision. If there are more than `capacity` budgets, those that were unused for
    /// longest are dropped.
    public mutating func settle(_ budget: Budget, now: MonotonicTime) {
        if entries.count >= capacity, entries[budget.key] == nil {
            let oldest = entries.sorted { $0.value.lastUse < $1.value.lastUse }.prefix(max(capacity / 8, 1))
            for (key, _) in oldest { entries[key] = nil }
        }
        entries[budget.key] = Entry(bucket: budget.bucket, lastUse: now)
    }
}
