import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletTextFormats

struct TopicAlterCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "alter", abstract: "Add partitions to a topic, and change its settings",
            discussion: """
                The number of partitions can only increase. Existing records stay where they are, but new records with \
                the same key may go to another partition. Settings are changed first. If one of them is refused, \
                nothing is changed.
                """,
            examples: [
                Example("increase the number of partitions to twelve", "martlet topic alter orders --partitions 12"),
                Example(
                    "keep records for a day, and use the brokers' segment size",
                    "martlet topic alter orders --config retention.ms=1d --unset segment.bytes"),
            ], seeAlso: ["martlet topic describe", "martlet config set"])
    }

    @Argument(valueName: "TOPIC", kind: .topic, help: "The name of the topic.")
    var topic: String
    @Option(name: .long(short: "p"), valueName: "N", help: "The new total number of partitions.")
    var partitions: Int32?
    @Option(name: .customLong("config", short: "c"), valueName: "KEY=VALUE", help: "A setting of the topic.")
    var settings: [SettingArgument]
    @Option(valueName: "KEY", help: "A setting to remove from the topic, so that the brokers' default applies.")
    var unset: [String]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if let partitions, partitions < 1 { throw ValidationError("--partitions must be at least 1") }
        if partitions == nil, settings.isEmpty, unset.isEmpty {
            throw ValidationError(
                "there is nothing to change", hint: "Give --partitions N, --config KEY=VALUE or --unset KEY.")
        }
    }

    func run() throws {
        let changes =
            settings.map { SettingOverride(name: $0.key, value: $0.value) }
            + unset.map { SettingOverride(name: $0, value: nil) }
        try ClusterSession.run(connection) { session in
            if !changes.isEmpty { try session.alter(.topic(topic), changes, output) }
            guard let partitions else { return }
            try session.call { session.admin.topics.createPartitions(of: topic, count: partitions, completion: $0) }
            session.write(
                output.choose(
                    "\(topic) has \(partitions) partitions\n", result: "changed",
                    ["topic": .string(topic), "partitions": .integer(partitions)]))
        }
    }
}
