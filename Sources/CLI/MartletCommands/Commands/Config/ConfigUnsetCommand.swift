import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession

struct ConfigUnsetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "unset", abstract: "Remove settings, so that the defaults apply again",
            discussion: "If one of the settings is refused, none is removed.",
            examples: [
                Example(
                    "use the brokers' settings for a topic",
                    "martlet config unset --topic orders retention.ms cleanup.policy"),
                Example("for a group", "martlet config unset --group billing consumer.session.timeout.ms"),
                Example("for all brokers", "martlet config unset --broker default log.retention.ms"),
            ], seeAlso: ["martlet config get", "martlet config set"])
    }

    @Argument(isRequired: true, valueName: "KEY", help: "Names of settings.")
    var keys: [String]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Whose settings") var target: ResourceOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let changes = keys.map { SettingOverride(name: $0, value: nil) }
        try ClusterSession.run(connection) { session in
            try session.alter(target.resource, changes, output)
        }
    }
}
