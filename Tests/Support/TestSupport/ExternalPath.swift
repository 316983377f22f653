import Testing

/// A folder or program that the repository does not hold, and the environment variable that names it.
///
///     @Test(.needs(.kafka)) func dumpsOurFiles() throws {
///         let home = try ExternalPath.kafka.path()
package enum ExternalPath: String, Sendable {
    /// Apache Kafka 4.3, with its `bin`.
    case kafka = "KAFKA_HOME"
    /// Kafka's message definitions, which `make` unpacks from its jars into `.build/kafka-messages`.
    case kafkaMessages = "KAFKA_MESSAGES"
    /// A folder with the program `etcd` of version 3.6.
    case servers = "SERVERS_HOME"
    /// The program `weed` of SeaweedFS.
    case seaweedFS = "SEAWEEDFS"
    /// The program of a second S3 server, as `Tests/Servers/README.md` describes it.
    case s3Server = "S3_SERVER"
    /// The Python with the packages of the acceptance tests.
    case python = "MARTLET_TEST_PYTHON"
    /// A copy of json-schema-org/JSON-Schema-Test-Suite.
    case jsonSchemaSuite = "JSON_SCHEMA_TEST_SUITE"
    /// A checkout of confluentinc/schema-registry, whose licence does not allow a copy of its examples here.
    case confluentSource = "CONFLUENT_SCHEMA_REGISTRY_SOURCE"

    package var isSet: Bool { TestSettings.text(rawValue) != nil }

    /// - Throws: if the variable is not set, which the trait `needs` rules out.
    package func path() throws -> String { try #require(TestSettings.text(rawValue), "\(rawValue) is not set") }
}

extension Trait where Self == ConditionTrait {
    /// Skips the test without this path. The test runner lists it then, with the variable's name.
    package static func needs(_ external: ExternalPath) -> Self {
        .enabled(if: external.isSet, "\(external.rawValue) is not set")
    }

    /// Leaves the test out of the quick tier. `make nightly` and `TEST_TIER=nightly swift test` run it.
    package static var nightly: Self { .disabled(if: TestSettings.isQuickTier, "nightly tier") }

    /// For a benchmark, which runs only with `MARTLET_BENCH=1`.
    package static var benchmark: Self {
        .enabled(if: TestSettings.text("MARTLET_BENCH") == "1", "a benchmark; MARTLET_BENCH=1 runs it")
    }
}
