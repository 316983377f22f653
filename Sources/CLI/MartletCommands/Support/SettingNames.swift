import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletConfiguration
import MartletKafkaClientCore

extension SettingsOwner {
    /// The names of the settings that this owner can have. Empty if only the broker knows them.
    var knownSettings: [String] {
        switch self {
        case .topic: TopicKey.allCases.map(\.name)
        case .group: GroupKey.all.map(\.name)
        case .broker, .brokerDefaults: BrokerKeys.all.map(\.name)
        case .brokerLoggers, .clientMetrics: []
        }
    }

    /// `Did you mean retention.ms?`; nil if all names are known, or if no known name is similar.
    func suggestion(for names: [String]) -> String? {
        let known = knownSettings
        let meant = names.filter { !known.contains($0) }.compactMap { nearest(to: $0, among: known) }
        return meant.isEmpty ? nil : "Did you mean \(meant.joined(separator: ", "))?"
    }
}

extension ClusterSession {
    /// Prints why settings were refused, and suggests similar names.
    func report(_ error: ClientError, changing names: [String], of resource: SettingsOwner) {
        report(error)
        guard case .broker = error.code, let suggestion = resource.suggestion(for: names) else { return }
        terminal.writeError("\(suggestion)\n")
    }

    /// Prints what was changed, and suggests similar names: brokers accept unknown names for their own settings.
    func report(_ changes: [SettingOverride], of resource: SettingsOwner, _ output: OutputOptions) {
        write(changes.map { $0.report(for: resource, output) }.joined())
        guard let suggestion = resource.suggestion(for: changes.map(\.name)) else { return }
        terminal.writeError("There is no such setting. \(suggestion)\n")
    }
}
