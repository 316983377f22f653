extension EventLoop {
    /// Runs `action` at this interval until the event loop ends.
    public func `repeat`(every interval: Interval, _ action: @escaping () -> Void) {
        schedule(after: interval) { [unowned self] in
            action()
            `repeat`(every: interval, action)
        }
    }

    /// Returns a callback that another thread may call once with a result. `completion` gets the result on this event loop,
    /// in the input phase of a tick. If the event loop has ended by then, the result is dropped.
    public func expect<Value: Sendable>(_ completion: @escaping (Value) -> Void) -> @Sendable (Value) -> Void {
        let result = JobResult<Value>()
        let token = nextJob
        let completions = jobCompletions
        nextJob += 1
        waitingJobs[token] = { if let value = result.take() { completion(value) } }
        return { value in
            result.put(value)
            completions.post(token)
        }
    }
}
