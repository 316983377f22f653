import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession

struct ConfigSetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "set", abstract: "Change settings while the broker runs",
            discussion: """
                If one of the settings is refused, none is changed. Log levels have the names of 'martlet server \
                --log-level' or Kafka's names, in upper or lower case. Brokers store Kafka's names: notice becomes \
                INFO, critical becomes FATAL.
                """,
            examples: [
                Example("keep a topic's records for a day", "martlet config set --topic orders retention.ms=86400000"),
                Example(
                    "the same for all topics without a setting of their own",
                    "martlet config set --broker default log.retention.ms=86400000"
                ),
                Example(
                    "detect failed members of a group sooner",
                    "martlet config set --group billing consumer.session.timeout.ms=45000"),
                Example("log more details", "martlet config set --logger 1 root=debug"),
            ], seeAlso: ["martlet config get", "martlet config unset"])
    }

    @Argument(
        isRequired: true, valueName: "KEY=VALUE",
        help: "Settings and their new values. Times and sizes may have units: 7d, 10GiB.")
    var settings: [SettingArgument]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Whose settings") var target: ResourceOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard target.logger != nil else { return }
        for setting in settings {
            do throws(InvalidArgument) {
                _ = try LogLevelArgument(argument: setting.value)
            } catch {
                throw ValidationError("invalid level '\(setting.value)' for \(setting.key): \(error.reason)")
            }
        }
    }

    func run() throws {
        let isOfLogger = target.logger != nil
        let changes = settings.map { setting in
            let level = isOfLogger ? try? LogLevelArgument(argument: setting.value) : nil
            return SettingOverride(name: setting.key, value: level?.kafkaName ?? setting.value)
        }
        try ClusterSession.run(connection) { session in
            try session.alter(target.resource, changes, output)
        }
    }
}
