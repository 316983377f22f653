import MartletArgumentParsing
import MartletBenchmarking
import MartletCommandSession
import MartletKafkaClientCore
import MartletRuntime

struct BenchConsumeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "consume", abstract: "Read records, and measure throughput",
            discussion: """
                Reads a topic from its beginning. Without --topic, the benchmark first creates a topic and fills it, \
                which is not measured. Records that were just written are read from memory.
                """,
            examples: [
                Example(
                    "a topic that is created for the benchmark", "martlet bench consume --records 1000000 --size 1000"),
                Example("the records of an existing topic", "martlet bench consume --topic orders"),
            ], seeAlso: ["martlet bench produce", "martlet consume"])
    }

    @Option(name: .long(short: "n"), valueName: "N", help: "Records to read. (default: 500000, or all of --topic)")
    var records: Int?
    @Option(name: .long(short: "s"), unit: .bytes, help: "The size of the values written before the measurement.")
    var size = 1_024
    @Option(
        name: .long(short: "z"), valueName: "CODEC",
        help: "The compression of the records written before the measurement.")
    var codec: CodecArgument = .none
    @Option(unit: .bytes, help: "The maximum size of a response.")
    var fetchBytes: Int32 = 50 << 20
    @Option(unit: .bytes, help: "The maximum size of a partition's records in a response.")
    var partitionBytes: Int32 = 1 << 20
    @Flag(name: .long(short: "j"), help: "Write a JSON object.")
    var json = false
    @OptionGroup(title: "Topic options") var topic: BenchTopicOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if let records, records < 1 { throw ValidationError("--records must be at least 1") }
        guard (0...1 << 20).contains(size) else { throw ValidationError("--size must be from 0 to 1048576") }
        guard fetchBytes > 0 else { throw ValidationError("--fetch-bytes must be at least 1") }
        guard partitionBytes > 0 else { throw ValidationError("--partition-bytes must be at least 1") }
    }

    func run() throws {
        try ClusterSession.run(connection) { session in
            try session.runBenchmark(json: json) { bench in
                let settings = ConsumeBench.Settings(
                    records: records, size: size, producer: producerConfiguration, consumer: consumerConfiguration)
                ConsumeBench(bench, BenchTopic(bench, topic), settings).start()
            }
        }
    }

    private var producerConfiguration: ProducerConfiguration {
        var configuration = ProducerConfiguration()
        configuration.compression = codec.compression
        configuration.batchSize = 65_536
        configuration.maximumRequestSize = 4 << 20
        configuration.metadataTimeout = .seconds(Int64(connection.timeout))
        return configuration
    }

    private var consumerConfiguration: ConsumerConfiguration {
        var configuration = ConsumerConfiguration()
        configuration.maximumBytes = fetchBytes
        configuration.partitionMaximumBytes = partitionBytes
        return configuration
    }
}
