package import MartletKafkaClientCore

/// A client of one cluster of Martlet or Apache Kafka. It has one thread, and any number of tasks may use it.
///
/// A script or a test opens it with ``withClient(_:_:)``. A server creates it with ``init(_:)``, passes it to its parts, and
/// keeps ``run()`` running: see <doc:Services>.
public struct KafkaClient: Sendable {
    public let configuration: Configuration
    /// A producer with ``Configuration/producer`` that lives as long as the client. It connects at its first record.
    public let producer: KafkaProducer

    /// For requests that belong to no producer or consumer.
    package let driver: DriverHandle<Client>
    package let settings: LoopSettings
    private let isRunning = Shared(false)
    private let finishRequested = Promise<Void>()

    package var reporter: Reporter { settings.reporter }
    private var thread: ClientThread { driver.thread }

    /// Starts a client, which can be used at once. It connects when it first needs to.
    ///
    /// Call ``run()`` once, or else its thread and its connections stay until the process ends.
    ///
    /// - Throws: `invalidArgument` if the configuration is wrong, or a file that it names cannot be read.
    public init(_ configuration: Configuration) throws {
        self.configuration = configuration
        settings = try configuration.checked()
        let writing = try configuration.producer.checked()
        let thread = try ClientThread.start(settings)
        driver = DriverHandle(on: thread) { $0.makeClient() }
        producer = KafkaProducer(on: thread, core: writing, validator: RecordValidator(configuration.producer))
    }

    /// Waits until ``finish()`` is called or the task is cancelled. Then it writes the last records of ``producer``, and
    /// closes everything that the client has opened.
    ///
    /// - Throws: `CancellationError`; what ``KafkaProducer/flush()`` throws; `invalidState` at a second call.
    public func run() async throws {
        let wasRunning = isRunning.withLock { exchange(&$0, with: true) }
        guard !wasRunning else { throw KafkaError(.invalidState, "a client runs only once") }
        try await closing { try await finishRequested.value() }
    }

    /// Makes ``run()`` end gracefully. Finish the consumers first, since they cannot commit afterwards.
    ///
    /// Calls of the admin fail at once. Records of ``producer`` keep their ``KafkaProducer/Configuration/deliveryTimeout``,
    /// since nobody would send them again. Cancel ``run()`` to give them only ``Configuration/closeTimeout``.
    public func finish() { finishRequested.resolve(.success(())) }

    /// Connects to a cluster, runs `body`, and closes everything that the client has opened.
    ///
    /// - Throws: what `body` throws, else what ``KafkaProducer/flush()`` throws for ``producer``. Before that, a
    ///   ``KafkaError``: `invalidArgument`, `authentication`, or `unavailable` if no broker responds within
    ///   ``Configuration/callTimeout``.
    @discardableResult
    public static func withClient<Value>(_ configuration: Configuration, _ body: (KafkaClient) async throws -> Value)
        async throws -> Value
    {
        let client = try KafkaClient(configuration)
        client.isRunning.withLock { $0 = true }
        return try await client.closing {
            _ = try await client.metadata(of: [])
            return try await body(client)
        }
    }

    private func closing<Value>(after body: () async throws -> Value) async throws -> Value {
        try await withCleanUp {
            try await closing(producer, after: body)
        } cleanUp: {
            await thread.stop()
        }
    }

    private func closing<Value>(_ producer: KafkaProducer, after body: () async throws -> Value) async throws -> Value {
        try await withCleanUp {
            let value: Value
            do {
                value = try await body()
            } catch {
                do {
                    try await producer.finish(isUrgent: true)
                } catch {
                    reporter.log(.error, "a producer was closed with unwritten records", ["error": "\(error)"])
                }
                throw error
            }
            try await producer.finish(isUrgent: false)
            return value
        } cleanUp: {
            await producer.driver.close()
        }
    }

    private func openProducer(_ configuration: KafkaProducer.Configuration?, transactionalID: String? = nil)
        async throws -> KafkaProducer
    {
        let configuration = configuration ?? self.configuration.producer
        let producer = KafkaProducer(
            on: thread, core: try configuration.checked(transactionalID: transactionalID),
            validator: RecordValidator(configuration))
        try await producer.driver.checkIsOpen()
        return producer
    }

    /// Runs `body` with a producer, and then waits until all its records are written.
    ///
    /// If `body` throws or the task is cancelled, that wait is limited to ``Configuration/closeTimeout``.
    ///
    /// - Parameters:
    ///   - configuration: nil for ``Configuration/producer``.
    ///   - body: the producer's scope.
    /// - Throws: what `body` throws, else what ``KafkaProducer/flush()`` does; `invalidArgument`.
    @discardableResult
    public func withProducer<Value>(
        configuration: KafkaProducer.Configuration? = nil, _ body: (KafkaProducer) async throws -> Value
    ) async throws -> Value {
        let producer = try await openProducer(configuration)
        return try await closing(producer) { try await body(producer) }
    }

    /// Runs `body` with a producer that writes in transactions.
    ///
    /// - Parameters:
    ///   - id: `transactional.id`. An earlier producer with this id is fenced, and its open transaction aborted. So each
    ///     instance of a program needs its own, and should keep it over restarts.
    ///   - configuration: nil for ``Configuration/producer``.
    ///   - body: the producer's scope.
    /// - Throws: what `body` throws. Before that, a ``KafkaError`` if the id cannot be taken.
    @discardableResult
    public func withTransactionalProducer<Value>(
        id: String, configuration: KafkaProducer.Configuration? = nil,
        _ body: (TransactionalProducer) async throws -> Value
    ) async throws -> Value {
        let producer = try await openProducer(configuration, transactionalID: id)
        return try await withCleanUp {
            try await producer.driver.call { driver, reply in driver.producer.initTransactions { reply($0) } }
            return try await body(TransactionalProducer(producer, reporter: reporter))
        } cleanUp: {
            await producer.driver.close()
        }
    }

    /// Runs `body` with a consumer. At the end a member of a group commits what is marked as processed, and leaves.
    ///
    /// - Parameters:
    ///   - subscription: what it reads.
    ///   - start: replaces ``KafkaConsumer/Configuration/start``. With `untilEnd`, nil replaces `.latest` there by `.earliest`.
    ///   - configuration: nil for ``Configuration/consumer``.
    ///   - body: the consumer's scope.
    /// - Throws: what `body` throws. Before that, a ``KafkaError``: `invalidArgument`; without a group also `notFound`,
    ///   `authorization` or `unavailable`.
    @discardableResult
    public func withConsumer<Value>(
        _ subscription: KafkaConsumer.Subscription, from start: Position? = nil,
        configuration: KafkaConsumer.Configuration? = nil, _ body: (KafkaConsumer) async throws -> Value
    ) async throws -> Value {
        var configuration = configuration ?? self.configuration.consumer
        switch (subscription, configuration.start) {
        case (.topics(_, untilEnd: true), .latest?), (.partitions(_, untilEnd: true), .latest?):
            configuration.start = start ?? .earliest
        default: configuration.start = start ?? configuration.start
        }
        let source = try await source(for: subscription, configuration: configuration)
        let consumer = KafkaConsumer(on: driver.thread, source: source, configuration: configuration)
        try await consumer.driver.checkIsOpen()
        return try await withCleanUp {
            try await body(consumer)
        } cleanUp: {
            if consumer.isMember { await consumer.driver.leaveGroup(reporter: reporter) }
            await consumer.driver.close()
        }
    }
}
