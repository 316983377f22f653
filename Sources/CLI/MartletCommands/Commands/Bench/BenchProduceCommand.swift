import MartletArgumentParsing
import MartletBenchmarking
import MartletCommandSession

struct BenchProduceCommand: ParsableCommand {
    static let standardLinger = 5

    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "produce", abstract: "Write records, and measure throughput and latency",
            discussion: """
                Latency is the time from when a record was due until it was acknowledged. Without --rate this is \
                mostly the time in the producer's own queue, as with kafka-producer-perf-test.
                """,
            examples: [
                Example("as fast as possible, for ten seconds", "martlet bench produce"),
                Example(
                    "a million small records, compressed, to six partitions",
                    "martlet bench produce --records 1000000 --size 100 --codec lz4 --partitions 6"),
                Example("the latency at a steady rate", "martlet bench produce --rate 5000 --linger 0"),
            ], seeAlso: ["martlet bench latency", "martlet produce"])
    }

    @OptionGroup var load: LoadOptions
    @Flag(name: .long(short: "j"), help: "Write a JSON object.")
    var json = false
    @OptionGroup(title: "Topic options") var topic: BenchTopicOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            try session.runBenchmark(json: json) { bench in
                let topic = BenchTopic(bench, topic)
                let load = load.load(linger: BenchProduceCommand.standardLinger, metadataTimeout: connection.timeout)
                topic.open { ProduceBench(bench, topic, load).start() }
            }
        }
    }
}
