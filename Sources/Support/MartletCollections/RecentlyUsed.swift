/// A dictionary that keeps at least the `capacity` keys that were used last, and at most twice as many.
public struct RecentlyUsed<Key: Hashable, Value> {
    @usableFromInline let capacity: Int
    @usableFromInline var newer: [Key: Value] = [:]
    /// Has no key of `newer`. It is dropped as a whole when `newer` is full.
    @usableFromInline var older: [Key: Value] = [:]

    @inlinable public init(capacity: Int) { self.capacity = capacity }

    /// Returns the value of a key, which counts as a use.
    @inlinable public mutating func use(_ key: Key) -> Value? {
        if let value = newer[key] { return value }
        guard let value = older[key] else { return nil }
        set(key, value)
        return value
    }

    @inlinable public mutating func set(_ key: Key, _ value: Value) {
        if !older.isEmpty { older[key] = nil }
        newer[key] = value
        if newer.count >= capacity {
            older = newer
            newer = [:]
        }
    }

    @inlinable public mutating func remove(_ key: Key) {
        newer[key] = nil
        older[key] = nil
    }
}

extension RecentlyUsed: Sendable where Key: Sendable, Value: Sendable {}
