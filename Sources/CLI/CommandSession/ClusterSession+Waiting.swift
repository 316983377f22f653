import MartletAdminCore
import MartletKafkaClientCore
import MartletRuntime

/// Short forms of `wait`. Each throws what that throws.
extension ClusterSession {
    /// Waits for an operation that may fail, and throws its `ClientError` too.
    package func call<Value>(_ operation: (@escaping AdminCompletion<Value>) -> Void) throws -> Value {
        try wait(operation).get()
    }

    /// Returns nil if the deadline passes first. The operation is not cancelled then.
    package func wait<Value>(
        until deadline: MonotonicTime, _ operation: (@escaping (Value) -> Void) -> Void
    ) throws -> Value? {
        var timer: DeadlineToken?
        defer { if let timer { eventLoop.cancel(timer) } }
        return try wait { (completion: @escaping (Value?) -> Void) in
            timer = eventLoop.schedule(at: deadline) { completion(nil) }
            operation { completion(.some($0)) }
        }
    }

    /// Starts an operation for all items at once, and returns the results in the order of the items.
    package func wait<Item, Value>(
        forEach items: [Item], _ operation: (Item, @escaping (Value) -> Void) -> Void
    ) throws -> [Value] {
        try wait { (completion: @escaping ([Value]) -> Void) in
            let results = ResultCollector<Value>(count: items.count, completion: completion)
            for (index, item) in items.enumerated() {
                operation(item) { results.put($0, at: index) }
            }
        }
    }

    package func sleep(until time: MonotonicTime) throws {
        try wait { (completion: @escaping (()) -> Void) in eventLoop.schedule(at: time) { completion(()) } }
    }

    package func sleep(for interval: Interval) throws { try sleep(until: eventLoop.now + interval) }
}
