import Foundation
import MartletClient
import MartletSchemas
import MartletTesting
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct SerializationTests {
    private struct Old: Codable, Equatable {
        var name = "ann"
        var level = "GOLD"
        var note: String?
    }

    private struct New: Codable, Equatable {
        var title = "ann"
        var level = "BASIC"
        var since = Date(timeIntervalSince1970: 86_400)
    }

    private static let old = """
        {"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"},
          {"name": "level", "type": {"type": "enum", "name": "Level", "symbols": ["BASIC", "GOLD"]}},
          {"name": "note", "type": ["string", "null"], "default": "none"}]}
        """
    private static let new = """
        {"type": "record", "name": "User", "fields": [{"name": "title", "aliases": ["name"], "type": "string"},
          {"name": "level", "type": {"type": "enum", "name": "Level", "symbols": ["BASIC"], "default": "BASIC"}},
          {"name": "since", "type": {"type": "int", "logicalType": "date"}, "default": 1}]}
        """

    private func run(_ body: (Fixture, TestBroker) async throws -> Void) async throws {
        let broker = try TestBroker(schemaRegistry: true)
        defer { broker.stop() }
        try await Fixture.run(broker.clientConfiguration) { try await body($0, broker) }
    }

    @Test func aValueThatDoesNotDecodeHasItsOffset() async throws {
        try await Fixture.run { test in
            let topic = Topic(test.name, key: .optional(.string), value: .json([Date].self))
            try await test.write("[]", "{", #"["1970-01-01T00:00:00.500000001Z"]"#)
            let records = try await test.read()
            let error = await expectError(.serialization) { try await topic.decode(records[1]) }
            #expect(error?.partition == test[0] && error?.offset == 1 && error?.isRetriable == false)
            #expect(try await topic.decode(records[2]).value == [Date(timeIntervalSince1970: 0.5)])
            await expectError(.serialization) {
                try await Topic(test.name, key: .bytes, value: .bytes).decode(records[0])
            }
        }
    }

    @Test func avroIsReadByANewerSchema() async throws {
        try await run { test, _ in
            let registry = try SchemaRegistryClient(test.client)
            let old = try Topic(test.name, key: .string, value: .avro(Old.self, schema: Self.old, registry: registry))
            let new = try Topic(test.name, key: .string, value: .avro(New.self, schema: Self.new, registry: registry))
            let framed = try await old.record(key: "k", value: Old())
            #expect(framed.value == [0, 0, 0, 0, 1, 6, 97, 110, 110, 2, 2])
            let byHeader = ProducerRecord(
                topic: test.name, key: [], value: framed.value?.suffix(6),
                headers: [Header("__value_schema_id", [0, 0, 0, 0, 1])])
            let keyHeader = Header("__key_schema_id", [0, 0, 0, 0, 2])
            let passedOn = try await old.record(key: "k", value: Old(), headers: byHeader.headers + [keyHeader])
            #expect(passedOn.value == framed.value && passedOn.headers.map(\.key) == [keyHeader.key])
            let unknown = ProducerRecord(topic: test.name, key: [], value: [0, 0, 0, 0, 99, 0])
            try await test.client.withProducer { try await $0.send(contentsOf: [framed, byHeader, unknown]) }
            let records = try await test.read()
            #expect(try await old.decode(records[0]).value == Old())
            #expect(try await new.decode(records[1]).value == New())
            await expectError(.serialization) { try await old.decode(records[2]) }
            await expectError(.serialization) { try await old.record(key: "k", value: Old(level: "TIN")) }
            let incompatible = try Topic(
                test.name, key: .string, value: .avro(Int.self, schema: #""long""#, registry: registry))
            await expectError(.rejected) { try await incompatible.record(key: "k", value: 1) }
            await expectError(.invalidArgument) { try Serde.avro(Int.self, schema: "{", registry: registry) }
        }
    }

    @Test func jsonIsValidatedByItsSchema() async throws {
        try await run { test, _ in
            let schema = #"{"type": "object", "properties": {"name": {"maxLength": 3}}}"#
            let topic = try Topic(
                test.name, key: .string,
                value: .optional(.jsonSchema(Old.self, schema: schema, registry: SchemaRegistryClient(test.client))))
            await expectError(.serialization) { try await topic.record(key: "k", value: Old(name: "too long")) }
            for value in [Old(), nil] {
                try await test.client.withProducer { try await $0.send(topic.record(key: "k", value: value)) }
                #expect(try await topic.decode(test.read().reversed()[0]).value == value)
            }
        }
    }

    @Test func protobufIsFramedAndItsSchemaRegistered() async throws {
        try await run { test, _ in
            let registry = try SchemaRegistryClient(test.client)
            func topic(schema: String, indexes: [Int]) throws -> Topic<String, UInt8> {
                // A message whose field 1 is a small number.
                let serde = try Serde<UInt8>.protobuf(
                    schema: "syntax = \"proto3\"; \(schema)", messageIndexes: indexes, registry: registry,
                    encode: { [8, $0] }, decode: { $0[1] })
                return Topic(test.name, key: .string, value: serde)
            }
            let schema = "message A { int32 n = 1; } message B { int32 n = 1; }"
            for (indexes, bytes) in [([0], [UInt8(0)]), ([1], [2, 2])] {
                let record = try await topic(schema: schema, indexes: indexes).record(key: "k", value: 7)
                #expect(record.value == [0, 0, 0, 0, 1] + bytes + [8, 7])
                #expect(try await topic(schema: schema, indexes: [0]).decode(ConsumerRecord(record)).value == 7)
            }
            await expectError(.rejected) {
                try await topic(schema: "message {", indexes: [0]).record(key: "k", value: 7)
            }
            await expectError(.invalidArgument) { try topic(schema: schema, indexes: []) }
        }
    }

    /// Checks the bytes of a map with the keys `a` and `b`, and that it does not decode with two `b`.
    private func check<Key>(_ serde: Serde<Key>, _ key: Key, topic: String, payload: [UInt8]) async throws {
        let context = SerdeContext(topic: topic, isKey: true)
        let bytes = try await serde.encode(key, context: context) ?? []
        #expect(Array(bytes.dropFirst(5)) == payload)
        _ = try await serde.decode(bytes, context: context)
        let repeated = bytes.map { $0 == UInt8(ascii: "a") ? UInt8(ascii: "b") : $0 }
        await expectError(.serialization) { try await serde.decode(repeated, context: context) }
    }

    @Test func everyFormatSortsKeysAndRefusesAMapThatWouldLoseAnEntry() async throws {
        try await run { test, _ in
            let registry = try SchemaRegistryClient(test.client)
            typealias Key = [String: Set<Int>]
            let key: Key = ["b": [5, 4, 3, 2, 1], "a": []]
            let avro = #"{"type": "map", "values": {"type": "array", "items": "int"}}"#
            try await check(
                .avro(Key.self, schema: avro, registry: registry), key, topic: "avro",
                payload: [4, 2, 97, 0, 2, 98, 10, 2, 4, 6, 8, 10, 0, 0])
            try await check(
                .jsonSchema(Key.self, schema: "{}", registry: registry), key, topic: "json",
                payload: Array(#"{"a":[],"b":[1,2,3,4,5]}"#.utf8))
            let protobuf = try Serde<[UInt8]>.protobuf(
                schema: #"syntax = "proto3"; message M { map<string, bool> m = 1; }"#, registry: registry,
                encode: { $0 }, decode: { $0 })
            try await check(
                protobuf, [10, 3, 10, 1, 98, 10, 3, 10, 1, 97], topic: "protobuf",
                payload: [0, 10, 3, 10, 1, 97, 10, 3, 10, 1, 98])
        }
    }

    @Test func serdesAndRecordsNeedNoBroker() async throws {
        let context = SerdeContext(topic: "t", isKey: false)
        #expect(try await Serde.int64.encode(258, context: context) == [0, 0, 0, 0, 0, 0, 1, 2])
        await expectError(.serialization) { try await Serde.int64.decode([1], context: context) }
        let time = Date(timeIntervalSince1970: 5)
        let headers = [Header("a", "1"), Header("b", nil)]
        let record = ConsumerRecord(
            topic: "t", partition: 2, offset: 9, key: [], value: nil, headers: headers, timestamp: time)
        #expect("\(record)" == "t-2@9" && record.key == [] && record.value == nil)
        #expect(record.headers == headers && record.timestamp == time)
        #expect(RecordMetadata(topic: "t", partition: 2, offset: 9, timestamp: time).timestamp == time)
    }

    @Test func theRegistrysTroubleIsNotTheRecordsFault() async throws {
        try await run { test, broker in
            let nobody = try ReservedPort()
            var (absent, strict, missing) = (
                broker.clientConfiguration, broker.clientConfiguration, broker.clientConfiguration
            )
            (absent.schemaRegistry, absent.callTimeout, missing.schemaRegistry) = (
                .init(url: "http://\(nobody.address)"), .seconds(1), nil
            )
            strict.schemaRegistry?.registersSchemas = false
            for (configuration, code) in [
                (absent, KafkaError.Code.unavailable), (strict, .notFound), (missing, .invalidArgument),
            ] {
                await expectError(code) {
                    try await KafkaClient.withClient(configuration) {
                        try await Topic(
                            "t", key: .string,
                            value: .avro(Old.self, schema: Self.old, registry: SchemaRegistryClient($0))
                        ).record(key: "k", value: Old())
                    }
                }
            }
            extendLifetime(nobody)
        }
    }
}
