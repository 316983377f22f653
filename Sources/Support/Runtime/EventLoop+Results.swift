extension EventLoop {
    /// Repeated actions run at multiples of this time, if their interval is one. Those of all event loops on a thread then share
    /// a wake-up.
    private static let repetitionGrid = Interval.milliseconds(50)

    /// Runs `action` at this interval until the event loop ends. The first run may be up to 25 ms earlier or later.
    public func `repeat`(every interval: Interval, _ action: @escaping () -> Void) {
        var due = now + interval
        let grid = EventLoop.repetitionGrid.nanoseconds
        if interval.nanoseconds.isMultiple(of: grid), due < .distantFuture - EventLoop.repetitionGrid {
            due = MonotonicTime(nanoseconds: (due.nanoseconds + grid / 2) / grid * grid)
        }
        schedule(at: due) { [unowned self] in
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
