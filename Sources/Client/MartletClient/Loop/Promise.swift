package import MartletKafkaClientCore
import Synchronization

/// A result that any thread may provide, and that one task awaits. The first result counts.
final class Promise<Value: Sendable>: Sendable {
    private typealias Outcome = Result<Value, any Error>

    private struct State {
        var outcome: Outcome?
        var waiter: CheckedContinuation<Outcome, Never>?
    }

    private let state = Mutex(State())

    var isResolved: Bool { state.withLock { $0.outcome != nil } }

    /// - Returns: whether this is the first result.
    @discardableResult
    func resolve(_ result: Result<Value, KafkaError>) -> Bool { complete(with: result.mapError { $0 }) }

    /// - Throws: the result's error, or `CancellationError` if the task is cancelled before there is a result.
    func value() async throws -> Value {
        try await value(onCancel: { self.complete(with: .failure(CancellationError())) })
    }

    /// - Parameter onCancel: has to make sure that a result follows.
    func value(onCancel: @Sendable () -> Void) async throws -> Value {
        let outcome = await withTaskCancellationHandler(
            operation: { await withCheckedContinuation { register($0) } }, onCancel: onCancel)
        return try outcome.get()
    }

    @discardableResult
    private func complete(with outcome: Outcome) -> Bool {
        let (isFirst, waiter) = state.withLock { state in
            defer { state.outcome = state.outcome ?? outcome }
            return (state.outcome == nil, state.waiter.take())
        }
        waiter?.resume(returning: outcome)
        return isFirst
    }

    private func register(_ waiter: CheckedContinuation<Outcome, Never>) {
        let outcome = state.withLock { state in
            precondition(state.waiter == nil, "one task awaits a promise")
            if state.outcome == nil { state.waiter = waiter }
            return state.outcome
        }
        if let outcome { waiter.resume(returning: outcome) }
    }
}

/// The event loop's side of a promise. If it is dropped without a result, the call fails, so no task waits for a closed client.
package final class Reply<Value: Sendable>: Sendable {
    private let promise: Promise<Value>
    private let isChange: Bool

    init(_ promise: Promise<Value>, isChange: Bool = false) {
        self.promise = promise
        self.isChange = isChange
    }

    deinit { promise.resolve(.failure(.closed.with { [isChange] in $0.isInDoubt = isChange })) }

    var isAwaited: Bool { !promise.isResolved }

    package func callAsFunction(_ result: Result<Value, ClientError>) { resolve(result.mapError(KafkaError.init)) }

    package func resolve(_ result: Result<Value, KafkaError>) { promise.resolve(result) }
}
