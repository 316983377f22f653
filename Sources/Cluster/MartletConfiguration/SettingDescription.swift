import MartletTextFormats

/// The description of a setting in DescribeConfigs.
public struct SettingDescription: Sendable, Equatable {
    /// A source that gives the setting a value.
    public struct Synonym: Sendable, Equatable {
        public let name: String
        /// nil if the value must not be shown.
        public let value: String?
        public let source: ConfigurationSource
    }

    public let name: String
    /// nil if there is no value, or if it must not be shown.
    public internal(set) var value: String?
    /// nil for unknown names.
    public let type: ConfigurationType?
    public internal(set) var source: ConfigurationSource
    public let isReadOnly: Bool
    public let isSensitive: Bool
    /// nil for unknown names.
    public let documentation: String?
    /// All sources of the value. The source that takes precedence comes first.
    public internal(set) var synonyms: [Synonym]

    /// The source is that of the first synonym. The value of an unknown name is not shown, since it might be a secret.
    init(name: String, text: String?, key: ConfigurationKey?, isReadOnly: Bool, synonyms: [Synonym]) {
        self.name = name
        isSensitive = key?.isSensitive ?? true
        value = isSensitive ? nil : text.flatMap { key?.shown($0) ?? $0 }
        type = key?.type
        source = synonyms.first?.source ?? .defaultValue
        self.isReadOnly = isReadOnly
        documentation = key?.documentation
        self.synonyms = synonyms
    }

    /// The level of a logger.
    public init(logger name: String, level: String) {
        self.name = name
        value = level
        type = nil
        source = .dynamicBrokerLogger
        isReadOnly = false
        isSensitive = false
        documentation = nil
        synonyms = []
    }
}

extension ConfigurationKey {
    /// What the key is for, and whether it has an effect, in a few sentences.
    var documentation: String {
        if hasEffect { return summary }
        let isRefused = Safeguard.of(name)?.treatment == .refused
        return summary
            + (isRefused ? " Not served yet: a broker that is given it does not start." : " Accepted, without effect.")
    }

    /// Formats a value as Kafka does: booleans in lower case, list elements with a comma between them.
    func shown(_ text: String) -> String {
        switch type {
        case .boolean: text.trimmed.lowercased()
        case .list: (try? parse(text).list.joined(separator: ",")) ?? text
        case .password: text
        default: text.trimmed
        }
    }
}
