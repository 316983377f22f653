import Foundation
import MartletClient
import MartletSchemas

/// MartletClient as a process, for Tests/Acceptance/clients/test_swift_client.py and test_swift_streams.py:
/// `ClientExerciser PROPERTIES COMMAND TOPIC`.
@main
struct Exerciser {
    let client: KafkaClient
    let topic: String

    static func main() async {
        do {
            let arguments = CommandLine.arguments
            var configuration = try KafkaClient.Configuration(propertiesFile: arguments[1])
            applyTypedSecurity(to: &configuration)
            if arguments[2] == "cycles" { return try await cycles(configuration, topic: arguments[3]) }
            try await KafkaClient.withClient(configuration) {
                try await Exerciser(client: $0, topic: arguments[3]).run(arguments[2])
            }
        } catch {
            say("failed with \((error as? KafkaError).map { "\($0.code)" } ?? "another error"): \(error)")
            exit(1)
        }
    }

    private func run(_ command: String) async throws {
        switch command {
        case "write": try await write(Topic(topic, key: .string, value: .string)) { "value-\($0)" }
        case "read": try await read(Topic(topic, key: .string, value: .string)) { "value-\($0)" }
        case "write-avro": try await write(avroTopic(), Sample.init)
        case "read-avro": try await read(avroTopic(), Sample.init)
        case "write-protobuf": try await write(protobufTopic()) { "value-\($0)" }
        case "read-protobuf": try await read(protobufTopic()) { "value-\($0)" }
        case "member": try await member()
        case "compare", "count": try await StreamTopologies(client: client, name: topic).run(command)
        default: try await Pipeline(client: client, topic: topic).run()
        }
    }

    private func avroTopic() throws -> Topic<String, Sample> {
        try Topic(
            topic, key: .string,
            value: .avro(
                Sample.self, schema: client.configuration.otherProperties["schema"] ?? "",
                registry: SchemaRegistryClient(client)))
    }

    /// The message is the first one that is nested in the second. It has one short string, in the field 1.
    private func protobufTopic() throws -> Topic<String, String> {
        let serde = try Serde<String>.protobuf(
            schema: client.configuration.otherProperties["schema"] ?? "", messageIndexes: [1, 0],
            registry: SchemaRegistryClient(client), encode: { [0x0A, UInt8($0.utf8.count)] + $0.utf8 },
            decode: { String(decoding: $0.dropFirst(2), as: UTF8.self) })
        return Topic(topic, key: .string, value: serde)
    }

    private func write<Value>(_ topic: Topic<String, Value>, _ value: (Int) -> Value) async throws {
        try await client.withProducer { producer in
            for number in 0..<100 {
                try await producer.enqueue(
                    topic.record(
                        key: "\(number * number * 7_919)", value: value(number),
                        headers: [Header("number", "\(number)")]))
            }
        }
    }

    /// Prints key and partition of each record that has the value of its number.
    private func read<Value: Equatable>(_ topic: Topic<String, Value>, _ expected: (Int) -> Value) async throws {
        try await client.withConsumer(.topics([topic.name], untilEnd: true), from: .earliest) { consumer in
            for try await record in consumer.records {
                let (key, value) = try await topic.decode(record)
                let number = Int(String(decoding: record.headers.first?.value ?? [], as: UTF8.self)) ?? -1
                say(value == expected(number) ? "\(key) \(record.partition)" : "wrong: \(value)")
            }
        }
    }

    private func member() async throws {
        try await client.withConsumer(.group(topic, topics: [topic]), from: .earliest) { consumer in
            var count = 0
            for try await event in consumer.events {
                switch event {
                case .records(let batch):
                    for record in batch { say("record \(record)") }
                    consumer.markProcessed(contentsOf: batch)
                case .assigned(let partitions): count += partitions.count
                case .revoked(let partitions), .lost(let partitions): count -= partitions.count
                case .offsetReset: break
                }
                say("owns \(count)")
            }
        }
    }

    /// Starts clients and cancels them at all stages, then waits for its input to end.
    private static func cycles(_ configuration: KafkaClient.Configuration, topic: String) async throws {
        for round in 0..<100 {
            let task = Task {
                try await KafkaClient.withClient(configuration) { client in
                    async let member: Void = Exerciser(client: client, topic: topic).member()
                    try await Exerciser(client: client, topic: topic).run("write-avro")
                    try await member
                }
            }
            try await Task.sleep(for: .milliseconds(round))
            task.cancel()
            do { try await task.value } catch is CancellationError {}
        }
        say("done")
        _ = readLine()
    }

    /// The properties `tls` and `login` stand for the calls that a program would make.
    private static func applyTypedSecurity(to configuration: inout KafkaClient.Configuration) {
        let words = configuration.otherProperties.mapValues { $0.split(separator: " ").map(String.init) }
        if let files = words["tls"] {
            configuration.tls = TLSOptions(
                authoritiesFile: files[0], certificateFile: files.dropFirst().first, keyFile: files.dropFirst(2).first)
        }
        guard let login = words["login"] else { return }
        configuration.sasl =
            switch login[0] {
            case "PLAIN": .plain(user: login[1], password: login[2])
            case "SCRAM-SHA-256": .scramSHA256(user: login[1], password: login[2])
            case "SCRAM-SHA-512": .scramSHA512(user: login[1], password: login[2])
            case "keytab": .kerberos(principal: login[1], keytab: login[2])
            case "ticket": .kerberosTicketCache()
            case "file": .oauthBearer(tokenFile: login[1])
            case "callback":
                .oauthBearer { SASLOptions.Token(login[1], expiration: Date(timeIntervalSinceNow: 60)) }
            default: .oauthBearer(tokenEndpoint: login[0], clientID: login[1], clientSecret: login[2], scope: "a b")
            }
    }
}

/// A value with each kind of Avro type.
struct Sample: Codable, Equatable {
    let number: Int
    let note: String?
    var ratio = 0.1
    var tags = ["größe": [Int64.min, Int64.max]]
    var blob = Data([0, 127, 128, 255])
    var price = Decimal(-1_250) / 100
    var time = Date(timeIntervalSince1970: 1_700_000_000.123)
    var day = Date(timeIntervalSince1970: -86_400)
    var id = UUID(uuidString: "123E4567-E89B-12D3-A456-426614174000")

    init(_ number: Int) { (self.number, note) = (number, number % 2 == 0 ? nil : "odd") }
}

func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }
