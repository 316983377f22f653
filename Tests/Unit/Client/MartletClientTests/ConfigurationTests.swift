import MartletClient
import Testing

struct ConfigurationTests {
    @Test func propertiesAreRead() throws {
        let configuration = try KafkaClient.Configuration(properties: [
            "bootstrap.servers": "a:1", "acks": "1", "compression.type": "zstd", "compression.zstd.level": "7",
            "linger.ms": "20",
            "auto.offset.reset": "none", "group.protocol": "CONSUMER", "group.id": "g", "security.protocol": "SASL_SSL",
            "sasl.mechanism": "PLAIN", "sasl.username": "ann", "sasl.password": "hush",
            "schema.registry.url": "http://ann:hush@r",
            "basic.auth.user.info": "ann:hush",
        ])
        let (producer, consumer) = (configuration.producer, configuration.consumer)
        #expect(!producer.isIdempotent && producer.compressionLevel == 7 && producer.linger == .milliseconds(20))
        #expect(consumer.start == nil && consumer.offsetReset == nil && consumer.groupProtocol == .consumer)
        #expect(
            configuration.tls != nil && configuration.sasl != nil && configuration.otherProperties == ["group.id": "g"])
        let printed: [Any] = [
            configuration, configuration.sasl as Any, configuration.schemaRegistry?.properties as Any,
        ]
        #expect(!printed.contains { "\($0)".contains("hush") })
    }

    @Test func theNamesOfJavaAndLibrdkafkaChooseTheAssignorAndThePartitioner() throws {
        let configuration = try KafkaClient.Configuration(properties: [
            "partition.assignment.strategy": "org.apache.kafka.clients.consumer.CooperativeStickyAssignor, range",
            "partitioner": "consistent_random", "group.instance.id": "pod-1",
        ])
        #expect(configuration.consumer.assignor == .cooperativeSticky && configuration.consumer.instanceID == "pod-1")
        // The CRC-32 of these digits is the check value of its specification.
        let partition = configuration.producer.partitioner.partition(
            ofKey: Array("123456789".utf8), partitionCount: 1_000)
        #expect(partition == 0xCBF4_3926 % 1_000)
    }

    @Test(arguments: [("linger.ms", "soon"), ("acks", "2"), ("security.protocol", "TLS")])
    func aWrongPropertyIsNamed(key: String, value: String) async {
        #expect(
            await expectError(.invalidArgument) { try KafkaClient.Configuration(properties: [key: value]) }?.message
                .contains(key) == true)
    }

    @Test func aPasswordWithoutAProtocolIsRefused() async {
        await expectError(.invalidArgument) { try KafkaClient.Configuration(properties: ["sasl.password": "x"]) }
    }

    @Test func wrongSettingsAreErrors() async throws {
        let changes: [(inout KafkaClient.Configuration) -> Void] = [
            { $0.bootstrapServers = "" }, { $0.clientID = String(repeating: "x", count: 40_000) },
            { $0.callTimeout = .seconds(Int64.max) },
            { $0.tls = TLSOptions(authoritiesFile: "/nowhere") }, { $0.consumer.assignor = .uniform },
            { $0.consumer.instanceID = "" },
            { $0.producer.acks = .leader },
            { $0.producer.compressionLevel = 99 }, { $0.producer.maximumRequestBytes = .max },
            { $0.producer.linger = .seconds(-1) },
            { $0.consumer.maximumBatchRecords = 0 }, { $0.consumer.commitInterval = .zero },
        ]
        try await Fixture.run { test in
            for change in changes {
                var configuration = test.client.configuration
                change(&configuration)
                await expectError(.invalidArgument) {
                    try await KafkaClient.withClient(configuration) { client in
                        try await client.withProducer { _ in }
                        try await client.withConsumer(.group("g", topics: ["t"])) { _ in }
                    }
                }
            }
        }
    }
}
