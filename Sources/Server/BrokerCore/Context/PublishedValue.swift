import Synchronization

/// A value that a shard sets, and an HTTP thread reads; nil at first.
///
/// Unlike a `Mutex` it can hold a function. Swift 6.3 wraps a function that is a mutex's own value once more at each
/// `withLock`, so that every call takes more time and stack than the one before.
package final class PublishedValue<Value: Sendable>: Sendable {
    private let stored = Mutex<Value?>(nil)

    package init() {}

    package var current: Value? { stored.withLock { $0 } }

    package func set(_ value: Value?) { stored.withLock { $0 = value } }
}
