import MartletAdmin
import MartletClient
import MartletTestSupport
import MartletTesting
import Synchronization
import Testing

/// A client with names of its own. The cluster is the one of `CLIENT_BOOTSTRAP`, such as Apache Kafka, or else a new broker.
struct Fixture {
    let client: KafkaClient
    /// Of the topic, and of a group and a transactional id.
    let name = "t\(UInt64.random(in: 0 ... .max))"

    static let brokerSettings = [
        "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
        "group.min.session.timeout.ms": "100",
        "group.consumer.heartbeat.interval.ms": "100", "group.consumer.min.heartbeat.interval.ms": "100",
    ]

    static func run(partitions: Int = 1, _ body: (Fixture) async throws -> Void) async throws {
        let external = TestSettings.text("CLIENT_BOOTSTRAP")
        let broker = external == nil ? try TestBroker(settings: brokerSettings) : nil
        defer { broker?.stop() }
        try await run(.init(bootstrapServers: external ?? broker?.bootstrap ?? ""), partitions: partitions) { test in
            // `createTopic` waits only some seconds for the brokers, and Kafka can need longer on a busy machine.
            try await eventually { try await test.client.admin.topics().contains(test.name) }
            try await body(test)
        }
    }

    static func run(
        _ configuration: KafkaClient.Configuration, partitions: Int = 1, _ body: (Fixture) async throws -> Void
    ) async throws {
        var configuration = configuration
        configuration.consumer.start = .earliest
        (configuration.consumer.heartbeatInterval, configuration.consumer.fetchWait) = (
            .milliseconds(100), .milliseconds(50)
        )
        try await KafkaClient.withClient(configuration) { client in
            let fixture = Fixture(client: client)
            try await client.admin.createTopic(fixture.name, partitions: partitions)
            try await body(fixture)
        }
    }

    subscript(partition: Int) -> TopicPartition { TopicPartition(name, partition) }

    func record(_ value: String, in partition: Int = 0) -> ProducerRecord {
        ProducerRecord(topic: name, value: value, partition: partition)
    }

    func write(_ values: String..., in partition: Int = 0) async throws {
        try await client.withProducer { try await $0.send(contentsOf: values.map { record($0, in: partition) }) }
    }

    /// Writes the numbers from 0 on.
    func write(count: Int, in partition: Int = 0) async throws {
        try await client.producer.send(contentsOf: (0..<count).map { record("\($0)", in: partition) })
    }

    func read(_ topic: String? = nil) async throws -> [ConsumerRecord] {
        try await client.withConsumer(.topics([topic ?? name], untilEnd: true)) {
            try await $0.records.reduce(into: []) { $0.append($1) }
        }
    }

    func values(_ topic: String? = nil) async throws -> [String] { try await read(topic).map(\.text) }

    /// Waits until the brokers know all changes so far: they learn of them in order, and `createTopic` waits for that.
    func awaitChanges() async throws {
        try await client.admin.createTopic("marker\(UInt64.random(in: 0 ... .max))", partitions: 1)
    }

    func committed() async throws -> Int64? {
        try await client.admin.describeGroup(name).partitions[self[0]]?.committed
    }

    func member(
        _ groupProtocol: KafkaConsumer.GroupProtocol = .classic, isManual: Bool = false,
        rebalanceTimeout: Duration = .seconds(60), configure: (inout KafkaConsumer.Configuration) -> Void = { _ in },
        _ body: (KafkaConsumer) async throws -> Void
    ) async throws {
        var configuration = client.configuration.consumer
        (configuration.groupProtocol, configuration.commitsAutomatically, configuration.rebalanceTimeout) = (
            groupProtocol, !isManual, rebalanceTimeout
        )
        configure(&configuration)
        try await client.withConsumer(.group(name, topics: [name]), configuration: configuration, body)
    }
}

extension ConsumerRecord {
    var text: String { String(decoding: value ?? [], as: UTF8.self) }
}

extension KafkaConsumer {
    /// Reads records, and does not mark them.
    func read(_ count: Int) async throws -> [ConsumerRecord] {
        try await records.prefix(count).reduce(into: []) { $0.append($1) }
    }

    /// Reads records, marks them as processed, and returns their values.
    func take(_ count: Int) async throws -> [String] {
        let taken = try await read(count)
        markProcessed(contentsOf: taken)
        return taken.map(\.text)
    }

    /// The next event that has no records, such as `assigned 2` for two partitions.
    func nextChange() async throws -> String? {
        for try await event in events {
            switch event {
            case .records: continue
            case .assigned(let partitions): return "assigned \(partitions.count)"
            case .revoked(let partitions): return "revoked \(partitions.count)"
            case .lost(let partitions): return "lost \(partitions.count)"
            case .offsetReset(_, let offset): return "reset \(offset)"
            }
        }
        return nil
    }
}

struct Planned: Error {}

@discardableResult
func expectError<Value>(
    _ code: KafkaError.Code, sourceLocation: SourceLocation = #_sourceLocation, _ body: () async throws -> Value
) async -> KafkaError? {
    do {
        _ = try await body()
        Issue.record("no error in place of \(code)", sourceLocation: sourceLocation)
        return nil
    } catch {
        #expect((error as? KafkaError)?.code == code, "\(error)", sourceLocation: sourceLocation)
        return error as? KafkaError
    }
}

/// For a state of the cluster that no event announces.
func eventually(_ condition: () async throws -> Bool) async throws {
    while try await !condition() { try await Task.sleep(for: .milliseconds(10)) }
}

final class Locked<Value: Sendable>: Sendable {
    private let state: Mutex<Value>

    init(_ value: Value) { state = Mutex(value) }

    var value: Value { state.withLock { $0 } }

    func change<Result: Sendable>(_ body: (inout Value) -> Result) -> Result { state.withLock { body(&$0) } }
}

/// Keeps the log events and the measurements of a client.
final class Recorder: KafkaLogHandler, KafkaMetricsHandler {
    let events = Locked<[(level: KafkaLogLevel, message: String, metadata: [String: String])]>([])
    /// Sums of counters, last values of gauges, and counts of timers, by label and the values of the dimensions.
    let values = Locked<[String: Double]>([:])

    func log(level: KafkaLogLevel, message: String, metadata: [String: String]) {
        events.change { $0.append((level, message, metadata)) }
    }

    func incrementCounter(label: String, dimensions: [(String, String)], by amount: Int64) {
        values.change { $0[Self.name(label, dimensions), default: 0] += Double(amount) }
    }

    func recordGauge(label: String, dimensions: [(String, String)], value: Double) {
        values.change { $0[Self.name(label, dimensions)] = value }
    }

    func recordTimer(label: String, dimensions: [(String, String)], nanoseconds: Int64) {
        incrementCounter(label: label, dimensions: dimensions, by: 1)
    }

    private static func name(_ label: String, _ dimensions: [(String, String)]) -> String {
        ([label] + dimensions.map(\.1)).joined(separator: " ")
    }
}

extension AsyncSequence where Self: Sendable, Element: Sendable {
    /// Reads ahead of its reader in a task of its own, as `buffer` and `merge` of swift-async-algorithms do.
    ///
    /// It returns once it has read `count` elements, and reads no more.
    func readAhead(_ count: Int) async throws -> AsyncStream<Element> {
        let (stream, continuation) = AsyncStream<Element>.makeStream()
        try await Task { for try await element in prefix(count) { continuation.yield(element) } }.value
        continuation.finish()
        return stream
    }
}
