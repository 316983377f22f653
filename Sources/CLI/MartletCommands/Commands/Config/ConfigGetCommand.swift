import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText

struct ConfigGetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "get", abstract: "Show settings, with their source and whether they can be changed",
            discussion: """
                Without --all and without names, only the settings of the topic, group or broker itself are shown. For \
                a broker, these include the configuration with which it was started.
                """,
            examples: [
                Example("the settings that are set for a topic", "martlet config get --topic orders"),
                Example("all settings that apply to a topic", "martlet config get --topic orders --all"),
                Example("one setting, wherever it comes from", "martlet config get --topic orders retention.ms"),
                Example("all settings that apply to a group", "martlet config get --group billing --all"),
                Example("the settings that are set for all brokers", "martlet config get --broker default"),
                Example("a broker's log levels, one JSON object per line", "martlet config get --logger 1 --json"),
            ], seeAlso: ["martlet config set", "martlet config unset"])
    }

    @Argument(isRequired: false, valueName: "KEY", help: "Names of settings to show, wherever they come from.")
    var keys: [String]
    @OptionGroup(title: "Whose settings") var target: ResourceOptions
    @Flag(name: .long(short: "a"), help: "Show all settings that apply, including defaults.")
    var all = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let resource = target.resource
        try ClusterSession.run(connection) { session in
            try session.reach(resource)
            let results = try session.wait {
                session.admin.settings.describe(of: [resource], names: keys.isEmpty ? nil : keys, completion: $0)
            }
            try show(results[0].get(), of: resource, session)
        }
    }

    private func show(_ settings: [DescribedSetting], of resource: SettingsOwner, _ session: ClusterSession) throws {
        let isComplete = all || !keys.isEmpty
        let shown = settings.filter { isComplete || $0.isOwn(of: resource) }
        if json {
            session.write(shown.jsonLines)
        } else if !shown.isEmpty {
            session.write(table(shown))
        }
        let unknown = keys.filter { key in !settings.contains { $0.name == key } }
        for key in unknown {
            let isOnlyUnset = resource == .brokerDefaults
            let reason = isOnlyUnset ? "\(key) is not set for \(resource)" : "\(resource) has no setting \(key)"
            session.report(ClientError(.broker(.invalidConfig), reason), changing: [key], of: resource)
        }
        if shown.isEmpty, unknown.isEmpty, !json {
            session.terminal.writeError("nothing is set for \(resource); --all shows the settings that apply\n")
        }
        guard unknown.isEmpty else { throw ExitCode.failure }
    }

    private func table(_ settings: [DescribedSetting]) -> String {
        var table = TextTable(["setting", "value", "source", ""], overflow: .wrap)
        for setting in settings {
            table.append([
                setting.name, setting.shownValue, setting.source.text, setting.isReadOnly ? "read-only" : "",
            ])
        }
        return table.fitted
    }
}

extension DescribedSetting {
    /// The value as readable text.
    var shownValue: String { isSensitive ? "(secret)" : value.map { $0.isEmpty ? "(empty)" : $0 } ?? "(none)" }
}

extension DescribedSetting.Source {
    /// The source as readable text.
    var text: String {
        switch self {
        case .unknown: "unknown"
        case .topic: "topic"
        case .broker: "broker"
        case .brokerDefaults: "all brokers"
        case .startOfBroker: "start of broker"
        case .builtIn: "built in"
        case .brokerLogger: "logger"
        case .clientMetrics: "client metrics"
        case .group: "group"
        }
    }
}
