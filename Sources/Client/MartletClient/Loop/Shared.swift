import Synchronization

/// A value that tasks and the event loop share.
package final class Shared<Value: Sendable>: Sendable {
    private let value: Mutex<Value>

    package init(_ value: Value) { self.value = Mutex(value) }

    @inline(__always)
    package func withLock<Result: Sendable>(_ body: (inout Value) -> Result) -> Result { value.withLock { body(&$0) } }
}

private let lastNumber = Atomic(0)

/// Returns a positive number that no other call in this process gets.
func uniqueNumber() -> Int { lastNumber.add(1, ordering: .relaxed).newValue }
