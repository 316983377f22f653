import Synchronization

/// A value that the processes of a simulation share with its workload.
@usableFromInline
package final class Shared<Value: Sendable>: Sendable {
    @usableFromInline let value: Mutex<Value>

    package init(_ value: Value) { self.value = Mutex(value) }

    @inlinable @discardableResult
    package func change<Result: Sendable>(_ body: (inout Value) throws -> Result) rethrows -> Result {
        try value.withLock { try body(&$0) }
    }
}
