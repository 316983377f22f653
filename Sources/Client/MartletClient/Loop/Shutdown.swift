import MartletKafkaConnections

/// Limits the waits for brokers once an application has called `finish()`.
///
/// From then on each wait has `closeTimeout`. When one has used that up, the brokers count as away, and all other waits fail at
/// once. So an outage delays the end by one `closeTimeout`, while the time that the application's own code takes does not count.
package final class Shutdown: Sendable {
    private struct Wait: Sendable {
        let isOver: @Sendable () -> Bool
        let fail: @Sendable () -> Void
    }

    private struct State {
        var hasBegun = false
        var hasTimedOut = false
        var waits: [Int: Wait] = [:]
    }

    private static let ofTask = TaskLocal<Shutdown?>(wrappedValue: nil)

    /// The shutdown whose `limit` the current task is in.
    static var current: Shutdown? { ofTask.get() }

    private let thread: ClientThread
    private let state = Shared(State())

    package init(on thread: ClientThread) { self.thread = thread }

    package var hasBegun: Bool { state.withLock { $0.hasBegun } }

    /// Any thread may call it, any number of times.
    package func begin() {
        let waiting = state.withLock { state in
            exchange(&state.hasBegun, with: true) ? [] : Array(state.waits.keys)
        }
        for id in waiting { startTimer(ofWait: id) }
    }

    /// Applies this shutdown to all calls of `body`, whichever producer, consumer or registry they go to.
    package func limit(isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> Void) async throws {
        try await Self.ofTask.withValue(Self.current ?? self) {
            // The capture keeps the closure on the caller's actor.
            _ = isolation
            try await body()
        }
    }

    /// Throws if the brokers count as away. No further request is begun then.
    func checkHasTimeLeft() throws(KafkaError) {
        if state.withLock({ $0.hasTimedOut }) { throw .closeTimeout(isInDoubt: false) }
    }

    /// Runs `wait`, which awaits `promise`, and fails the promise if the time runs out.
    func watch<Value>(_ promise: Promise<Value>, isChange: Bool, _ wait: () async throws -> Value) async throws -> Value
    {
        let id = uniqueNumber()
        let entry = Wait(
            isOver: { promise.isResolved }, fail: { promise.resolve(.failure(.closeTimeout(isInDoubt: isChange))) })
        let (hasBegun, hasTimedOut) = state.withLock { state in
            state.waits[id] = entry
            return (state.hasBegun, state.hasTimedOut)
        }
        defer { state.withLock { $0.waits[id] = nil } }
        if hasTimedOut {
            entry.fail()
        } else if hasBegun {
            startTimer(ofWait: id)
        }
        return try await wait()
    }

    private func startTimer(ofWait id: Int) {
        thread.post { [self] context in
            _ = context.loop.schedule(after: context.settings.closeTimeout) { self.timeOut(id) }
        }
    }

    private func timeOut(_ id: Int) {
        let failing = state.withLock { state -> [Wait] in
            // A task that has its result may not have run yet.
            guard let wait = state.waits[id], !wait.isOver() else { return [] }
            state.hasTimedOut = true
            return Array(state.waits.values)
        }
        for wait in failing { wait.fail() }
    }
}

extension KafkaError {
    /// It is not retriable, since the time for a retry is used up.
    static func closeTimeout(isInDoubt: Bool) -> KafkaError {
        KafkaError(.unavailable, "no response within closeTimeout").with {
            $0.isRetriable = false
            $0.isInDoubt = isInDoubt
        }
    }
}
