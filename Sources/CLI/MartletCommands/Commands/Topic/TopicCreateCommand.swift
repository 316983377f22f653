import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText
import MartletTextFormats

struct TopicCreateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "create", abstract: "Create topics",
            discussion:
                "The brokers' defaults apply to everything that is not given. Times and sizes may have units: 7d, 10GiB.",
            examples: [
                Example("a topic with the default settings", "martlet topic create orders"),
                Example(
                    "twelve partitions, records kept for a week",
                    "martlet topic create orders --partitions 12 --config retention.ms=7d"),
                Example(
                    "keep only the last record of each key",
                    "martlet topic create customers --config cleanup.policy=compact"),
            ], seeAlso: ["martlet topic describe", "martlet topic delete"])
    }

    @Argument(isRequired: true, valueName: "TOPIC", help: "Names of the topics.")
    var topics: [String]
    @Option(name: .long(short: "p"), valueName: "N", help: "The number of partitions of each topic.")
    var partitions: Int32?
    @Option(name: .long(short: "r"), valueName: "N", help: "The number of replicas of each partition.")
    var replicationFactor: Int16?
    @Option(name: .customLong("config", short: "c"), valueName: "KEY=VALUE", help: "A setting of the topics.")
    var settings: [SettingArgument]
    @Flag(help: "Do not fail if a topic exists already.")
    var ifNotExists = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if let partitions, partitions < 1 { throw ValidationError("--partitions must be at least 1") }
        if let replicationFactor, replicationFactor < 1 {
            throw ValidationError("--replication-factor must be at least 1")
        }
    }

    func run() throws {
        let newTopics = topics.map { name in
            NewTopic(
                name: name, partitionCount: partitions, replicationFactor: replicationFactor,
                configuration: settings.map { ($0.key, $0.value) })
        }
        try ClusterSession.run(connection) { session in
            let results = try session.wait { session.admin.topics.create(newTopics, completion: $0) }
            var hasFailed = false
            for (name, result) in results {
                switch result {
                case .success(let topic):
                    session.write(
                        output.choose(
                            "created \(name)\(TopicCreateCommand.shape(topic))\n", result: "created", of: topic.json
                        ))
                case .failure(let error) where ifNotExists && error.code == .broker(.topicAlreadyExists):
                    session.write(output.choose("\(name) exists\n", result: "unchanged", ["topic": .string(name)]))
                case .failure(let error):
                    hasFailed = true
                    session.report(error, changing: settings.map(\.key), of: .topic(name))
                }
            }
            if hasFailed { throw ExitCode.failure }
        }
    }

    /// The numbers of partitions and replicas; empty if the broker did not return them.
    private static func shape(_ topic: CreatedTopic) -> String {
        guard topic.partitionCount > 0 else { return "" }
        let replicas = topic.replicationFactor == 1 ? "" : ", \(topic.replicationFactor) replicas each"
        return " (\(counted(topic.partitionCount, "partition"))\(replicas))"
    }
}
