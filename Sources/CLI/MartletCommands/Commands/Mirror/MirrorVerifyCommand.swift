import MartletArgumentParsing
import MartletCommandSession
import MartletMirrorTools

struct MirrorVerifyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify", abstract: "Read the source and the mirror once more, and compare their records",
            discussion: """
                Key, value, headers, timestamp and the outcome of the transaction are compared by offset, as far as the mirror is \
                verified, or up to where it was promoted, or up to an open transaction. A record that only one side has counts as \
                'retention' if the other side starts behind it, as 'compaction' if the other side is compacted, and else as a \
                difference. So does a value in the mirror whose key the source has no record of any more. The exit code is 1 if \
                there is a difference, or a partition that cannot be compared.

                Brokers never give out a mirror's secrets, so a secured source needs --from-config. Mirrored topics that 'mirror run' \
                has made in Apache Kafka need --from; of them the committed records are compared.
                """,
            examples: [
                Example("all topics of a mirror", "martlet mirror verify kafka.example"),
                Example("one topic, gently", "martlet mirror verify kafka.example orders --rate 20M"),
            ], seeAlso: ["martlet mirror status"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @Argument(
        isRequired: false, valueName: "TOPIC", help: "Only these mirrored topics, by their names in this cluster.")
    var topics: [String]
    @Option(valueName: "RATE", help: "Read at most so many bytes a second from the source, such as 50M.")
    var rate: ByteRateArgument?
    @Flag(help: "Write one JSON object per partition.")
    var json = false
    @OptionGroup(title: "Source options") var source: SourceOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let request = VerificationPlan.Request(
            name: name, topics: topics, sourceAddresses: source.addresses, sourceSecurity: source.settings.security,
            bytesPerSecond: rate?.bytesPerSecond)
        try ClusterSession.run(connection) { session in
            let report = try session.runMirrorTool { VerificationPlan(request, $0, completion: $1).start() }
            session.write(
                json ? report.objects.map { "\($0)\n" }.joined() : report.text(width: Terminal.size?.columns ?? .max))
            guard report.isEqual else { throw ExitCode.failure }
        }
    }
}
