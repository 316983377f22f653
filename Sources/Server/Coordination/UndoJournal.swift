public import MartletCollections

/// The entries that undo changes, one for each change that is not committed yet, with the version of the change.
///
/// The journal's owner keeps the state itself, which is always the newest.
public struct UndoJournal<Entry> {
    @usableFromInline var entries: Deque<(version: StateVersion, entry: Entry)> = []

    @inlinable public init() {}

    @inlinable public var isEmpty: Bool { entries.isEmpty }

    /// Adds the entry that undoes a change. Changes from loading the log are never undone, so they get no entry.
    @inlinable public mutating func append(_ entry: Entry, in version: StateVersion) {
        guard version > .loaded else { return }
        precondition(version >= entries.last?.version ?? .loaded, "changes are added in the order of their versions")
        entries.append((version, entry))
    }

    /// Drops the entries of changes up to a version.
    @inlinable public mutating func commit(upTo version: StateVersion) {
        while let first = entries.first, first.version <= version { _ = entries.popFirst() }
    }

    /// Removes the entries of changes after a version, and passes them to `undo`, the newest first.
    @inlinable public mutating func revert(to version: StateVersion, _ undo: (Entry) -> Void) {
        while let last = entries.last, last.version > version {
            _ = entries.popLast()
            undo(last.entry)
        }
    }
}

/// A dictionary whose changes can be undone until they are committed.
public struct RevertibleDictionary<Key: Hashable, Value> {
    @usableFromInline var state: [Key: Value] = [:]
    @inlinable public var current: [Key: Value] { state }
    @usableFromInline var journal = UndoJournal<(key: Key, previous: Value?)>()

    @inlinable public init() {}

    @inlinable public subscript(key: Key) -> Value? { state[key] }

    /// - Returns: the previous value.
    @discardableResult
    @inlinable public mutating func set(_ key: Key, _ value: Value?, in version: StateVersion) -> Value? {
        let previous: Value?
        if let value {
            previous = state.updateValue(value, forKey: key)
        } else {
            previous = state.removeValue(forKey: key)
        }
        journal.append((key, previous), in: version)
        return previous
    }

    @inlinable public mutating func commit(upTo version: StateVersion) { journal.commit(upTo: version) }

    /// - Parameter changed: called for each change that is undone, with the value that goes and the value that returns.
    @inlinable public mutating func revert(
        to version: StateVersion,
        _ changed: (_ key: Key, _ undone: Value?, _ restored: Value?) -> Void = { _, _, _ in }
    ) {
        journal.revert(to: version) { change in
            changed(change.key, state[change.key], change.previous)
            state[change.key] = change.previous
        }
    }
}
