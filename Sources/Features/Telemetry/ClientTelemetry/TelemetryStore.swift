import MartletBytes
import MartletClocks

/// The newest values of the client instances that push to this broker.
package struct TelemetryStore {
    /// An instance id is no secret, so it identifies an instance only together with its user.
    private struct Key: Hashable {
        let id: UUID
        let principal: String
    }

    /// What one user has in the store.
    private struct Holding {
        /// The instance that has been silent longest is the last one.
        var keys: [Key] = []
        var bytes = 0

        /// The user's part of the store's instances or of its bytes, whichever is larger, from 0 to 1.
        var part: Double { max(Double(keys.count) / Double(maximumInstances), Double(bytes) / Double(maximumBytes)) }
    }

    static let maximumInstances = 4_096
    private static let maximumBytes = 64 << 20

    private var stored: [Key: StoredInstance] = [:]
    private var bytes = 0
    /// How many instances were forgotten because the store was full.
    package private(set) var evictions = 0

    package init() {}

    package var instances: some Collection<StoredInstance> { stored.values }

    /// Stores the values of a push, or why it could not be read.
    ///
    /// - Returns: the error for the client, if any.
    package mutating func record(
        _ push: Result<PushedMetrics, PushRefusal>, of client: ClientInstance, assignment: Assignment,
        now: MonotonicTime
    ) -> PushRefusal? {
        let key = Key(id: client.id, principal: client.principal)
        let previous = remove(key)
        var instance = StoredInstance(
            client: client, assignment: assignment, firstReportedAt: previous?.firstReportedAt ?? now)
        if let previous, previous.subscriptionID == assignment.id { instance = previous }
        instance.record(push, now: now)
        makeRoom(forBytes: instance.bytes)
        stored[key] = instance
        bytes += instance.bytes
        return instance.refusal
    }

    /// Forgets the instances that have not pushed for long.
    package mutating func expire(now: MonotonicTime) {
        let expired = stored.filter { $0.value.isExpired(now: now) }
        for key in expired.keys { remove(key) }
    }

    /// While the store is full, forgets the instance that has been silent longest among those of the user who takes the
    /// largest part of it.
    private mutating func makeRoom(forBytes needed: Int) {
        func isFull() -> Bool { stored.count >= Self.maximumInstances || bytes + needed > Self.maximumBytes }
        guard isFull() else { return }
        var holdings: [String: Holding] = [:]
        for (key, instance) in stored.sorted(by: { $0.value.reportedAt > $1.value.reportedAt }) {
            holdings[key.principal, default: Holding()].keys.append(key)
            holdings[key.principal]?.bytes += instance.bytes
        }
        while isFull(), let user = holdings.max(by: { $0.value.part < $1.value.part })?.key {
            guard let key = holdings[user]?.keys.last else { return }
            holdings[user]?.keys.removeLast()
            let removed = remove(key)
            holdings[user]?.bytes -= removed?.bytes ?? 0
            evictions += 1
        }
    }

    @discardableResult
    private mutating func remove(_ key: Key) -> StoredInstance? {
        let removed = stored.removeValue(forKey: key)
        bytes -= removed?.bytes ?? 0
        return removed
    }
}
