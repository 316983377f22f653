import Synchronization

/// One value, passed to a thread without an event loop, which blocks for it. Not for use on an event loop. In a
/// simulation other steps run during the wait.
public final class Rendezvous<Value: Sendable>: Sendable {
    private let value = Mutex<Value?>(nil)
    private let arrived: CountingSemaphore

    /// - Throws: if the kernel has no descriptor left.
    public init() throws(SystemError) { arrived = try CountingSemaphore() }

    /// Hands the value over. The first value counts.
    public func put(_ value: Value) {
        let isFirst = self.value.withLock { (held) -> Bool in
            guard held == nil else { return false }
            held = value
            return true
        }
        if isFirst { arrived.signal() }
    }

    /// Blocks until there is a value. Any number of threads may wait.
    public func wait() -> Value {
        while true {
            if let value = value.withLock({ $0 }) { return value }
            if let simulation = Simulation.onThisThread {
                simulation.wait { value.withLock { $0 != nil } }
                continue
            }
            arrived.wait()
            arrived.signal()
        }
    }

    /// The value, or nil where none comes in time. Blocks.
    public func wait(within timeout: Interval) -> Value? {
        if let simulation = Simulation.onThisThread {
            let end = simulation.now + timeout
            simulation.wait(until: end) { value.withLock { $0 != nil } }
        } else {
            _ = arrived.wait(within: timeout)
        }
        return value.withLock { $0 }
    }
}
