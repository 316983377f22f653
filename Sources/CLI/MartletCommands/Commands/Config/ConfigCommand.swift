import MartletArgumentParsing

struct ConfigCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "config", abstract: "Show and change settings of topics, groups and brokers",
            discussion: """
                Settings have Kafka's names. A change takes effect at once, without a restart. The first place that \
                has a value for a setting determines it: the topic or group, the broker at run time, all brokers at \
                run time, the configuration with which the broker was started, the built-in default.
                """,
            examples: [
                Example("show the settings of a topic", "martlet config get --topic orders"),
                Example("keep its records for a day", "martlet config set --topic orders retention.ms=86400000"),
                Example("use the brokers' setting again", "martlet config unset --topic orders retention.ms"),
            ],
            subcommands: [ConfigGetCommand.self, ConfigSetCommand.self, ConfigUnsetCommand.self],
            seeAlso: ["martlet topic alter", "martlet quota"])
    }
}
