import MartletBytes
import MartletClocks

/// The newest values of the client instances that push to this broker.
package struct TelemetryStore {
    /// An instance id is no secret, so it identifies an instance only together with its user.
    private struct Key: Hashable {
        let id: UUID
        let principal: String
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
        var instance = StoredInstance(client: client, assignment: assignment)
        let previous = remove(key)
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

    private mutating func makeRoom(forBytes needed: Int) {
        func isFull() -> Bool { stored.count >= Self.maximumInstances || bytes + needed > Self.maximumBytes }
        guard isFull() else { return }
        let oldestFirst = stored.map { (key: $0.key, time: $0.value.reportedAt) }.sorted { $0.time < $1.time }
        for (key, _) in oldestFirst where isFull() {
            remove(key)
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
