import KafkaClientCore

/// A client of one cluster of Martlet or Apache Kafka. It has one thread, and any number of tasks may use it.
public struct KafkaClient: Sendable {
    public let configuration: Configuration
    /// Topics, settings and groups.
    public let admin: KafkaAdmin
    /// For a ``Serde`` with a schema. It needs ``Configuration/schemaRegistry``.
    public let schemaRegistry: SchemaRegistryClient

    private var thread: ClientThread { admin.driver.thread }

    /// Connects to a cluster, runs `body`, and closes everything that the client has opened.
    ///
    /// - Throws: what `body` throws. Before that, a ``KafkaError``: `invalidArgument`, `authentication`, or `unavailable` if no broker
    ///   responds within ``Configuration/callTimeout``.
    @discardableResult
    public static func withClient<Value>(_ configuration: Configuration, _ body: (KafkaClient) async throws -> Value)
        async throws -> Value
    {
        let settings = try configuration.checked()
        let transport = try configuration.schemaRegistry?.transport(settings, tls: configuration.tls)
        let thread = try ClientThread.start(settings)
        return try await withCleanUp {
            let admin = KafkaAdmin(driver: try await .open(on: thread) { $0.makeClient() })
            try await admin.driver.call { client, reply in client.describeCluster(topics: []) { reply($0.map { _ in }) }
            }
            let registry = SchemaRegistryClient(
                try await .open(on: thread) { RegistryDriver($0, transport) },
                registersSchemas: configuration.schemaRegistry?.registersSchemas ?? true)
            return try await body(KafkaClient(configuration: configuration, admin: admin, schemaRegistry: registry))
        } cleanUp: {
            await thread.stop()
        }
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
        let producer = try await KafkaProducer.open(
            on: thread, configuration: (configuration ?? self.configuration.producer).checked())
        return try await withCleanUp {
            let value: Value
            do {
                value = try await body(producer)
            } catch {
                do { try await producer.finish(isUrgent: true) } catch {
                    self.configuration.onWarning("closing a producer: \(error)")
                }
                throw error
            }
            try await producer.finish(isUrgent: false)
            return value
        } cleanUp: {
            await producer.driver.close()
        }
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
        let producer = try await KafkaProducer.open(
            on: thread, configuration: (configuration ?? self.configuration.producer).checked(transactionalID: id))
        return try await withCleanUp {
            try await producer.driver.call { driver, reply in driver.producer.initTransactions { reply($0) } }
            return try await body(TransactionalProducer(producer))
        } cleanUp: {
            await producer.driver.close()
        }
    }

    /// Runs `body` with a consumer. At the end a member of a group makes its last automatic commit, and leaves.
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
        let consumer = try await KafkaConsumer.open(subscription, configuration, admin: admin)
        return try await withCleanUp {
            try await body(consumer)
        } cleanUp: {
            do { try await consumer.leave() } catch { self.configuration.onWarning("closing a consumer: \(error)") }
            await consumer.driver.close()
        }
    }
}
