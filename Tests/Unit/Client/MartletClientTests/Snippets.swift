import FoundationEssentials
import MartletClient
import MartletTesting
import TestSupport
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

    func gettingStarted(password: String, process: (ConsumerRecord) async throws -> Void) async throws {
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
            for try await record in consumer.records {
                try await process(record)
            }
        }
        try await client.admin.createTopic("orders", partitions: 6, settings: ["retention.ms": "86400000"])
        for group in try await client.admin.groups() {
            print(group, try await client.admin.describeGroup(group).lag)
        }
        var configuration = KafkaClient.Configuration(
            bootstrapServers: "kafka.example.org:9093", tls: TLSOptions(authoritiesFile: "ca.pem"),
            sasl: .scramSHA512(user: "shop", password: password))
        configuration.producer.compression = .zstd
        configuration.consumer.groupProtocol = .consumer
        configuration = try KafkaClient.Configuration(propertiesFile: "client.properties")
    }

    func manualCommits(archive: ([ConsumerRecord]) async throws -> Void) async throws {
        var manual = client.configuration.consumer
        manual.commitsAutomatically = false
        try await client.withConsumer(.group("archive", topics: ["orders"]), configuration: manual) { consumer in
            var pending: [ConsumerRecord] = []
            for try await event in consumer.events {
                switch event {
                case .records(let batch):
                    pending += batch
                    if pending.count < 1_000 { continue }
                case .revoked: break
                case .lost: pending = []
                case .assigned, .offsetReset: continue
                }
                if pending.isEmpty { continue }
                try await archive(pending)
                pending = []
                try await consumer.commit()
            }
        }
    }

    func exactlyOnce() async throws {
        var manual = client.configuration.consumer
        (manual.commitsAutomatically, manual.start) = (false, .earliest)
        try await client.withTransactionalProducer(id: "copier-1") { producer in
            try await client.withConsumer(.group("copiers", topics: ["orders"]), configuration: manual) { consumer in
                for try await batch in consumer.batches {
                    do {
                        try await producer.withTransaction(consuming: consumer) { transaction in
                            for record in batch {
                                try await transaction.enqueue(
                                    ProducerRecord(
                                        topic: "copies", key: record.key, value: record.value, headers: record.headers,
                                        timestamp: record.timestamp))
                            }
                        }
                    } catch let error as KafkaError where error.isRetriable {
                        continue
                    }
                }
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
        for try await record in consumer.records {
            do {
                print(try await orders.decode(record).value)
            } catch let error as KafkaError where error.code == .serialization {
                try await producer.send(
                    ProducerRecord(
                        topic: "orders.dead", key: record.key, value: record.value,
                        headers: [Header("error", error.message)]))
            }
        }
    }

    func serialization() async throws {
        let orders = Topic("orders", key: .string, value: .json(Order.self))
        try await producer.send(orders.record(key: "ann", value: Order(item: "tea", count: 2)))
        for try await record in consumer.records {
            let (customer, order) = try await orders.decode(record)
            print(customer, order.item)
        }
        var configuration = KafkaClient.Configuration(bootstrapServers: "localhost:9092")
        configuration.schemaRegistry = .init(url: "http://localhost:8081")
        let schema = """
            {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}, {"name": "count", "type": "long"}]}
            """
        try await KafkaClient.withClient(configuration) { client in
            let orders = try Topic(
                "avro-orders", key: .string, value: .avro(Order.self, schema: schema, registry: client.schemaRegistry))
            try await client.withProducer { producer in
                try await producer.enqueue(orders.record(key: "ann", value: Order(item: "tea", count: 2)))
            }
        }
    }
}

private func jobsForLater(client: KafkaClient, producer: KafkaProducer) async throws {
    try await client.admin.alterSettings(of: .group("mailers"), ["martlet.share.delay.max.ms": "86400000"])
    var reminder = ProducerRecord(topic: "mails", value: "Your basket is waiting.")
    reminder.deliverAt = Date(timeIntervalSinceNow: 3_600)
    try await producer.send(reminder)
}

private func queues(client: KafkaClient, send: (ConsumerRecord) async throws -> Void) async throws {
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
}
