import MartletKafkaConnections

/// Lets tasks call a driver on its event loop. After the driver is closed, all calls throw `closed`.
package struct DriverHandle<Target: Driver>: Sendable {
    package let thread: ClientThread
    /// A consumer begins it at its `finish()`.
    let shutdown: Shutdown
    private let id = uniqueNumber()

    /// Has the driver made, and does not wait for that. If the thread has ended, `make` is never called.
    package init(on thread: ClientThread, _ make: @escaping @Sendable (LoopContext) -> Target) {
        self.thread = thread
        shutdown = Shutdown(on: thread)
        thread.post { [id] context in context.add(make(context), id: id) }
    }

    private var limitingShutdown: Shutdown { Shutdown.current ?? shutdown }

    /// Throws `closed` unless the driver exists.
    func checkIsOpen() async throws { try await perform { _ in } }

    func close() async {
        let closed = Promise<Void>()
        thread.post { [reply = Reply(closed)] in reply(.success($0.close(id))) }
        try? await closed.value(onCancel: {})
    }

    func post(_ job: @escaping @Sendable (Target) -> Void) {
        thread.post { ($0.drivers[id] as? Target).map(job) }
    }

    /// For work that waits for nothing. Cancellation does not affect it.
    func perform(_ job: @escaping @Sendable (Target) throws(KafkaError) -> Void) async throws {
        try await start(isChange: false) { target, reply in
            reply.resolve(Result { () throws(KafkaError) in try job(target) })
        }.value(onCancel: {})
    }

    /// Cancellation ends the call at once, while the work goes on.
    ///
    /// - Parameter isChange: whether the call is in doubt if the client closes meanwhile.
    package func call<Value>(isChange: Bool = false, _ job: @escaping @Sendable (Target, Reply<Value>) -> Void)
        async throws -> Value
    {
        try Task.checkCancellation()
        try limitingShutdown.checkHasTimeLeft()
        let promise = start(isChange: isChange, job)
        return try await limitingShutdown.watch(promise, isChange: isChange) { try await promise.value() }
    }

    /// A call with a second driver of the same thread.
    func call<Other>(with other: DriverHandle<Other>, _ job: @escaping @Sendable (Target, Other, Reply<Void>) -> Void)
        async throws
    {
        precondition(thread.isSame(as: other.thread), "a job runs on one thread")
        try limitingShutdown.checkHasTimeLeft()
        let promise = Promise<Void>()
        thread.post { [reply = Reply(promise)] in
            if let target = $0.drivers[id] as? Target, let other = $0.drivers[other.id] as? Other {
                job(target, other, reply)
            }
        }
        try await limitingShutdown.watch(promise, isChange: false) { try await promise.value() }
    }

    /// For work that should complete in a cancelled task too. It has `closeTimeout` from the cancellation on, and then
    /// fails with an error that is in doubt.
    ///
    /// - Parameter isUrgent: whether that time runs from now.
    func finish(isUrgent: Bool = false, _ job: @escaping @Sendable (Target, Reply<Void>) -> Void) async throws {
        let promise = start(isChange: true, job)
        let timeout = KafkaError.closeTimeout(isInDoubt: true)
        let startTimer: @Sendable () -> Void = {
            thread.post { context in
                _ = context.loop.schedule(after: context.settings.closeTimeout) { promise.resolve(.failure(timeout)) }
            }
        }
        if isUrgent { startTimer() }
        try await limitingShutdown.watch(promise, isChange: true) { try await promise.value(onCancel: startTimer) }
    }

    private func start<Value>(isChange: Bool, _ job: @escaping @Sendable (Target, Reply<Value>) -> Void) -> Promise<
        Value
    > {
        let promise = Promise<Value>()
        post { [reply = Reply(promise, isChange: isChange)] in job($0, reply) }
        return promise
    }
}

/// The driver of a consumer that can be in a group.
protocol MemberDriver: Driver {
    func leave(completion: @escaping () -> Void)
}

extension DriverHandle where Target: MemberDriver {
    /// A failure is only logged, since the group removes the member when its session ends.
    func leaveGroup(reporter: Reporter) async {
        do {
            try await finish(isUrgent: true) { driver, reply in driver.leave { reply(.success(())) } }
        } catch {
            reporter.log(.warning, "a consumer has not left its group", ["error": "\(error)"])
        }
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
