import MartletArgumentParsing
import MartletBenchmarking
import MartletCommandSession
import MartletKafkaClientCore

struct BenchLatencyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "latency", abstract: "Measure how long records take from one client to another",
            discussion: """
                Sends records at a fixed rate (1,000 per second without --rate) and reads the same records. Both \
                latencies are measured from the time at which a record was due, so that pauses of the cluster count \
                fully. If records are 2 ms apart or less, the client does not sleep between them and uses a whole \
                processor.
                """,
            examples: [
                Example("1,000 records per second, for ten seconds", "martlet bench latency"),
                Example("larger records, for a minute", "martlet bench latency --rate 200 --size 10000 --duration 60"),
            ], seeAlso: ["martlet bench produce"])
    }

    @OptionGroup var load: LoadOptions
    @Flag(name: .long(short: "j"), help: "Write a JSON object.")
    var json = false
    @OptionGroup(title: "Topic options") var topic: BenchTopicOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard load.size >= LatencyBench.markSize else {
            throw ValidationError(
                "--size must be at least \(LatencyBench.markSize), because each value contains the record's number")
        }
    }

    func run() throws {
        try ClusterSession.run(connection) { session in
            try session.runBenchmark(json: json) { bench in
                let topic = BenchTopic(bench, topic)
                let load = load.load(linger: 0, metadataTimeout: connection.timeout)
                topic.open { topic.offsets(.latest) { LatencyBench(bench, topic, load).start($0) } }
            }
        }
    }
}
