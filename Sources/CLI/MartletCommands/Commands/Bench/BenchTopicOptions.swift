import MartletAdminCore
import MartletArgumentParsing
import MartletBenchmarking

/// The topic that a benchmark writes to and reads from.
struct BenchTopicOptions: ParsableArguments {
    @Option(
        name: .long(short: "t"), valueName: "TOPIC", kind: .topic,
        help: "An existing topic. Without this option, a topic is created and deleted afterwards.")
    var topic: String?
    @Option(name: .long(short: "p"), valueName: "N", help: "Partitions of the created topic.")
    var partitions: Int32 = 1
    @Option(name: .long(short: "r"), valueName: "N", help: "Replicas of each partition.")
    var replicationFactor: Int16?
    @Option(
        name: .customLong("config", short: "c"), valueName: "KEY=VALUE", help: "A setting of the created topic.")
    var settings: [SettingArgument]

    func validate() throws {
        guard partitions > 0 else { throw ValidationError("--partitions must be at least 1") }
        if let replicationFactor, replicationFactor < 1 {
            throw ValidationError("--replication-factor must be at least 1")
        }
    }
}

extension BenchTopic {
    convenience init(_ session: BenchSession, _ options: BenchTopicOptions) {
        self.init(
            session, existing: options.topic, partitionCount: options.partitions,
            replicationFactor: options.replicationFactor, settings: options.settings.map { ($0.key, $0.value) })
    }
}
