import MartletArgumentParsing

struct BenchCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "bench", abstract: "Measure how fast a cluster writes and reads records",
            discussion: """
                The client is this program, on one thread. If it uses a whole processor, run several at a time to \
                measure more. A percentile is shown only if enough records lie beyond it. The benchmark creates a \
                topic and deletes it afterwards, unless --topic names one.
                """,
            examples: [
                Example("write as fast as possible, for ten seconds", "martlet bench produce"),
                Example(
                    "write at a fixed rate, so that latencies are realistic",
                    "martlet bench produce --rate 10000 --size 1000 --duration 30"),
                Example("read", "martlet bench consume --records 1000000"),
                Example("measure the time from one client to another", "martlet bench latency --rate 1000"),
            ],
            subcommands: [BenchProduceCommand.self, BenchConsumeCommand.self, BenchLatencyCommand.self],
            seeAlso: ["martlet doctor"])
    }
}
