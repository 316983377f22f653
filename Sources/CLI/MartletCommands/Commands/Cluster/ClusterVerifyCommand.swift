import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletRuntime
import MartletServerAdmin

struct ClusterVerifyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify", abstract: "Read all replicas now, and repair what is damaged",
            discussion: """
                Every broker reads its replicas from its disks, and compares them with the other replicas. The cluster then \
                looks for missing objects in its bucket, if it has one. The command waits for the repairs. It ends with \
                status 1 if damage remains, or if a broker, a replica or the bucket could not be checked. \
                If it is interrupted, the brokers stop within half a minute.
                """,
            examples: [
                Example("check everything, as fast as the disks allow", "martlet cluster verify"),
                Example("check one topic beside a heavy load", "martlet cluster verify orders --rate 50M"),
            ], seeAlso: ["martlet doctor", "martlet log verify", "martlet remote verify"])
    }

    @Argument(isRequired: false, valueName: "TOPIC", kind: .topic, help: "Names of the topics. (default: all)")
    var topics: [String]
    @Option(valueName: "RATE", help: "Bytes per second that each broker reads at most, such as 500K or 50M.")
    var rate: ByteRateArgument?
    @Flag(help: "Also download the bucket's records, to find and repair corrupt ones.")
    var readBucket = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let progress = ProgressLine(session: session, verb: "read")
            var random = ProcessRandomNumberGenerator()
            let verification = ClusterVerification(
                client: session.client, topics: topics, bytesPerSecond: rate?.bytesPerSecond, readsBucket: readBucket,
                id: UUID.random(using: &random),
                onProgress: { progress.show($0.progressText) })
            let report = try session.call(verification.start)
            progress.clear()
            session.write(output.choose(report.text, object: report.json))
            guard report.isIntact else { throw ExitCode.failure }
        }
    }
}
