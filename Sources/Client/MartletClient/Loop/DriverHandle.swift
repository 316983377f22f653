import KafkaConnections

/// Lets tasks call a driver on its event loop. After the driver is closed, all calls throw `closed`.
struct DriverHandle<Target: Driver>: Sendable {
    let thread: ClientThread
    private let id: Int

    static func open(on thread: ClientThread, _ make: @escaping @Sendable (LoopContext) -> Target)
        async throws(KafkaError) -> Self
    {
        let id = Promise<Int>()
        thread.post { [reply = Reply(id)] in reply(.success($0.add(make($0)))) }
        return DriverHandle(thread: thread, id: try await id.value(onCancel: {}))
    }

    func close() async {
        let closed = Promise<Void>()
        thread.post { [reply = Reply(closed)] in reply(.success($0.close(id))) }
        try? await closed.value(onCancel: {})
    }

    func post(_ job: @escaping @Sendable (Target) -> Void) {
        thread.post { ($0.drivers[id] as? Target).map(job) }
    }

    /// For work that waits for nothing. Cancellation does not affect it.
    func perform(_ job: @escaping @Sendable (Target) throws(KafkaError) -> Void) async throws(KafkaError) {
        try await start(isChange: false) { target, reply in
            reply.resolve(Result { () throws(KafkaError) in try job(target) })
        }.value(onCancel: {})
    }

    /// Cancellation ends the call at once, while the work goes on.
    ///
    /// - Parameter isChange: whether an interrupted call is in doubt.
    func call<Value>(isChange: Bool = false, _ job: @escaping @Sendable (Target, Reply<Value>) -> Void)
        async throws(KafkaError) -> Value
    {
        if Task.isCancelled { throw .cancelled }
        return try await start(isChange: isChange, job).value(ifCancelled: .cancelled.with { $0.isInDoubt = isChange })
    }

    /// A call with a second driver of the same thread.
    func call<Other>(with other: DriverHandle<Other>, _ job: @escaping @Sendable (Target, Other, Reply<Void>) -> Void)
        async throws(KafkaError)
    {
        precondition(thread.isSame(as: other.thread), "drivers are numbered by thread")
        let promise = Promise<Void>()
        thread.post { [reply = Reply(promise)] in
            if let target = $0.drivers[id] as? Target, let other = $0.drivers[other.id] as? Other {
                job(target, other, reply)
            }
        }
        try await promise.value()
    }

    /// For work that should complete in a cancelled task too. It has `closeTimeout` from the cancellation on, or from now.
    func finish(isUrgent: Bool = false, _ job: @escaping @Sendable (Target, Reply<Void>) -> Void)
        async throws(KafkaError)
    {
        let promise = start(isChange: true, job)
        let error = isUrgent ? KafkaError(.unavailable, "no response within closeTimeout") : .cancelled
        let startTimer: @Sendable () -> Void = {
            thread.post {
                _ = $0.loop.schedule(after: $0.settings.closeTimeout) {
                    promise.resolve(.failure(error.with { $0.isInDoubt = true }))
                }
            }
        }
        if isUrgent { startTimer() }
        try await promise.value(onCancel: startTimer)
    }

    private func start<Value>(isChange: Bool, _ job: @escaping @Sendable (Target, Reply<Value>) -> Void) -> Promise<
        Value
    > {
        let promise = Promise<Value>()
        post { [reply = Reply(promise, isChange: isChange)] in job($0, reply) }
        return promise
    }
}

/// Runs `cleanUp` after `body`, however that ends.
func withCleanUp<Value>(_ body: () async throws -> Value, cleanUp: () async -> Void) async throws -> Value {
    do {
        let value = try await body()
        await cleanUp()
        return value
    } catch {
        await cleanUp()
        throw error
    }
}
