/// Runs an event loop on this thread until `body` has passed a result to `finish`.
package func runEventLoop<Value>(
    _ body: (EventLoop, _ finish: @escaping (Result<Value, any Error>) -> Void) throws -> Void
) throws -> Value {
    var outcome: Result<Value, any Error>?
    try EventLoop.run { eventLoop in
        let finish = { (result: Result<Value, any Error>) in
            outcome = result
            eventLoop.stop()
        }
        do {
            try body(eventLoop, finish)
        } catch {
            finish(.failure(error))
        }
    }
    guard let outcome else { preconditionFailure("the event loop stops only with a result") }
    return try outcome.get()
}
