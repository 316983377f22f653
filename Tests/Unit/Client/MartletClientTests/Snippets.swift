import FoundationEssentials
import MartletAdmin
import MartletClient
import MartletSchemas
import MartletTestSupport
import MartletTesting
import Testing

// The code of the documentation, for the compiler. Tests/TidyTests/ClientTests.swift checks that all of it is here.

@Test func anOrderSurvivesACrash() async throws {
    let broker = try TestBroker()
    defer { broker.stop() }
    try await broker.withClient { client in
        try await client.withProducer { try await $0.send(ProducerRecord(topic: "orders", value: "tea")) }
        broker.kill()
        try broker.start()
        let record = try await client.withConsumer(.topics(["orders"])) { try await $0.records.next() }
        #expect(record?.value == Array("tea".utf8))
    }
}

@Test(.nightly) func aClusterOutlivesALeader() async throws {
    let cluster = try TestCluster(brokers: 3)
    defer { cluster.stop() }
    try await cluster.withClient { client in
        try await client.admin.createTopic("orders", partitions: 1, replicationFactor: 3)
        let leader = try #require(await client.admin.partitions(of: "orders")[0].leader)
        cluster.kill(leader)
        try await client.withProducer { try await $0.send(ProducerRecord(topic: "orders", value: "tea")) }
    }
}

struct Snippets {
    struct Order: Codable {
        let item: String
        let count: Int
    }

    let client: KafkaClient
    let producer: KafkaProducer
    let consumer: KafkaConsumer
    let process: @Sendable (ConsumerRecord) async throws -> Void

    func gettingStarted(password: String, fetchToken: @escaping @Sendable () async throws -> SASLOptions.Token)
        async throws
    {
        try await KafkaClient.withClient(.init(bootstrapServers: "localhost:9092")) { client in
            try await client.withProducer { producer in
                let place = try await producer.send(ProducerRecord(topic: "greetings", key: "ann", value: "hello"))
                print("written to partition \(place.partition) at offset \(place.offset)")
            }
            try await client.withConsumer(.topics(["greetings"], untilEnd: true), from: .earliest) { consumer in
                for try await record in consumer.records {
                    print(record.offset, String(decoding: record.value ?? [], as: UTF8.self))
                }
            }
        }
        try await client.withProducer { producer in
            for number in 0..<100_000 {
                try await producer.enqueue(ProducerRecord(topic: "numbers", value: "\(number)"))
            }
            try await producer.flush()
        }
        try await client.withConsumer(.group("billing", topics: ["orders"]), from: .earliest) { consumer in
            try await consumer.forEachRecord { record in
                try await process(record)
            }
        }
        var configuration = KafkaClient.Configuration(
            bootstrapServers: "kafka.example.org:9093", tls: TLSOptions(authoritiesFile: "ca.pem"),
            sasl: .scramSHA512(user: "shop", password: password))
        configuration.producer.compression = .zstd
        configuration.consumer.groupProtocol = .consumer
        configuration = try KafkaClient.Configuration(propertiesFile: "client.properties")
        configuration.sasl = .oauthBearer { try await fetchToken() }
        try await client.admin.createTopic("orders", partitions: 6, settings: ["retention.ms": "86400000"])
        for group in try await client.admin.groups() {
            print(group, try await client.admin.describeGroup(group).lag)
        }
        configuration.producer.injectHeaders = { headers in
            headers[text: "traceparent"] = Trace.parent
        }
    }

    func atLeastOnce(archive: ([ConsumerRecord]) async throws -> Void) async throws {
        try await consumer.forEachRecord { record in
            try await process(record)
        }
        for try await batch in consumer.batches {
            try await withThrowingDiscardingTaskGroup { group in
                for record in batch {
                    group.addTask {
                        try await process(record)
                        consumer.markProcessed(record)
                    }
                }
            }
        }
        try await consumer.forEachPartition { records in
            for try await record in records {
                try await process(record)
                consumer.markProcessed(record)
            }
        }
        while !consumer.hasEnded {
            let deadline = ContinuousClock.now + .seconds(5)
            var pending: [ConsumerRecord] = []
            while pending.count < 1_000, .now < deadline, !consumer.hasEnded {
                pending += try await consumer.poll(maximumRecords: 1_000 - pending.count, until: deadline)
            }
            try await archive(pending)
            consumer.markProcessed(contentsOf: pending)
        }
    }

    func exactlyOnce(producer: TransactionalProducer) async throws {
        try await client.withTransactionalProducer(id: "copier-1") { producer in
            try await client.withConsumer(.group("copiers", topics: ["orders"]), from: .earliest) { consumer in
                try await producer.processRecords(from: consumer) { transaction, records in
                    for record in records {
                        try await transaction.enqueue(
                            ProducerRecord(topic: "copies", key: record.key, value: record.value))
                    }
                }
            }
        }
        for try await batch in consumer.batches {
            try await producer.withTransaction(consuming: batch, from: consumer) { transaction, records in
                try await transaction.send(contentsOf: records.map { ProducerRecord(topic: "copies", value: $0.value) })
            }
        }
    }

    func errors(record: ProducerRecord, orders: Topic<String, Order>) async throws {
        do {
            try await producer.send(record)
        } catch let error as KafkaError where error.isInDoubt {
            print("it may be written; sending it again may duplicate it")
        } catch let error as KafkaError where error.isRetriable {
            print("it is not written; try again later")
        } catch {
            print("it is not written, and needs a change first: \(error)")
        }
        try await consumer.forEachRecord { record in
            do {
                print(try await orders.decode(record).value)
            } catch let error as KafkaError where error.code == .serialization {
                try await producer.send(
                    ProducerRecord(
                        topic: "orders.dead", key: record.key, value: record.value,
                        headers: [Header("error", error.message)]))
            }
        }
        let written = try await orders.record(key: "ann", value: Order(item: "tea", count: 2))
        try await process(ConsumerRecord(written, offset: 42))
    }

    func serialization(protoText: String, registry: SchemaRegistryClient) async throws {
        let orders = Topic("orders", key: .string, value: .json(Order.self))
        try await producer.send(orders.record(key: "ann", value: Order(item: "tea", count: 2)))
        try await consumer.forEachRecord { record in
            let (customer, order) = try await orders.decode(record)
            print(customer, order.item)
        }
        var configuration = KafkaClient.Configuration(bootstrapServers: "localhost:9092")
        configuration.schemaRegistry = .init(url: "http://localhost:8081")
        let schema = """
            {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}, {"name": "count", "type": "long"}]}
            """
        try await KafkaClient.withClient(configuration) { client in
            let registry = try SchemaRegistryClient(client)
            let orders = try Topic(
                "avro-orders", key: .string, value: .avro(Order.self, schema: schema, registry: registry))
            try await client.withProducer { producer in
                try await producer.enqueue(orders.record(key: "ann", value: Order(item: "tea", count: 2)))
            }
        }
        let serde = try Serde<OrderMessage>.protobuf(
            schema: protoText, registry: registry,
            encode: { try $0.serializedBytes() }, decode: { try OrderMessage(serializedBytes: $0) })
        _ = serde
    }

    func queues(send: (ConsumerRecord) async throws -> Void) async throws {
        try await client.admin.alterSettings(of: .group("mailers"), ["share.auto.offset.reset": "earliest"])
        try await client.withShareConsumer(group: "mailers", topics: ["mails"]) { consumer in
            for try await delivery in consumer.deliveries {
                do {
                    try await send(delivery.record)
                    delivery.accept()
                } catch {
                    delivery.release()
                }
            }
        }
        try await client.admin.alterSettings(of: .group("mailers"), ["martlet.share.delay.max.ms": "86400000"])
        var reminder = ProducerRecord(topic: "mails", value: "Your basket is waiting.")
        reminder.deliverAt = Date(timeIntervalSinceNow: 3_600)
        try await producer.send(reminder)
    }
}

struct KafkaService: Service {
    let client: KafkaClient

    func run() async throws {
        try await withGracefulShutdownHandler {
            try await client.run()
        } onGracefulShutdown: {
            client.finish()
        }
    }
}

struct BillingService: Service {
    let client: KafkaClient

    func run() async throws {
        try await client.withConsumer(.group("billing", topics: ["orders"]), from: .earliest) { consumer in
            try await withGracefulShutdownHandler {
                try await consumer.forEachRecord { print($0) }
            } onGracefulShutdown: {
                consumer.finish()
            }
        }
    }
}

func serve(configuration: KafkaClient.Configuration, logger: Logger) async throws {
    let client = try KafkaClient(configuration)
    let services: [any Service] = [KafkaService(client: client), BillingService(client: client)]
    try await ServiceGroup(services: services, gracefulShutdownSignals: [.sigterm], logger: logger).run()
}

func storePositions(
    client: KafkaClient, partition: TopicPartition, stored: LogPosition?,
    save: (ConsumerRecord, LogPosition) async throws -> Void
) async throws {
    try await client.withConsumer(.partitions([partition]), from: .earliest) { consumer in
        if let stored { try await consumer.seek(partition, to: stored) }
        for try await record in consumer.records {
            try await save(record, record.nextPosition)
        }
    }
    let ends = try await client.admin.positions(of: [partition], at: .latest)
    try await client.admin.setPositions(ofGroup: "billing", to: ends)
}

struct KafkaLogs: KafkaLogHandler {
    let logger: Logger

    func log(level: KafkaLogLevel, message: String, metadata: [String: String]) {
        logger.log(
            level: .init(rawValue: level.rawValue) ?? .info, "\(message)", metadata: metadata.mapValues { .string($0) })
    }
}

struct KafkaMetrics: KafkaMetricsHandler {
    func incrementCounter(label: String, dimensions: [(String, String)], by amount: Int64) {
        Counter(label: label, dimensions: dimensions).increment(by: amount)
    }

    func recordGauge(label: String, dimensions: [(String, String)], value: Double) {
        Gauge(label: label, dimensions: dimensions).record(value)
    }

    func recordTimer(label: String, dimensions: [(String, String)], nanoseconds: Int64) {
        Timer(label: label, dimensions: dimensions).recordNanoseconds(nanoseconds)
    }
}
