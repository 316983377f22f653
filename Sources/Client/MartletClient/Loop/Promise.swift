import KafkaClientCore
import Synchronization

/// A result that any thread may provide, and that one task awaits. The first result counts.
final class Promise<Value: Sendable>: Sendable {
    typealias Outcome = Result<Value, KafkaError>

    private struct State {
        var outcome: Outcome?
        var waiter: CheckedContinuation<Outcome, Never>?
    }

    private let state = Mutex(State())

    var isResolved: Bool { state.withLock { $0.outcome != nil } }

    /// - Returns: whether this is the first result.
    @discardableResult
    func resolve(_ outcome: Outcome) -> Bool {
        let (isFirst, waiter) = state.withLock { state in
            defer { state.outcome = state.outcome ?? outcome }
            return (state.outcome == nil, state.waiter.take())
        }
        waiter?.resume(returning: outcome)
        return isFirst
    }

    func value(ifCancelled error: KafkaError = .cancelled) async throws(KafkaError) -> Value {
        try await value(onCancel: { self.resolve(.failure(error)) })
    }

    /// - Parameter onCancel: has to make sure that a result follows.
    func value(onCancel: @Sendable () -> Void) async throws(KafkaError) -> Value {
        let outcome = await withTaskCancellationHandler(
            operation: { await withCheckedContinuation { register($0) } }, onCancel: onCancel)
        return try outcome.get()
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
final class Reply<Value: Sendable>: Sendable {
    private let promise: Promise<Value>
    private let isChange: Bool

    init(_ promise: Promise<Value>, isChange: Bool = false) { (self.promise, self.isChange) = (promise, isChange) }

    deinit { promise.resolve(.failure(.closed.with { [isChange] in $0.isInDoubt = isChange })) }

    var isAwaited: Bool { !promise.isResolved }

    func callAsFunction(_ result: Result<Value, ClientError>) { resolve(result.mapError(KafkaError.init)) }

    func resolve(_ outcome: Promise<Value>.Outcome) { promise.resolve(outcome) }
}
