import MartletTextFormats

/// A setting of topics. `TopicKey+Table.swift` declares them all.
public struct TopicKey: Sendable {
    typealias Apply = @Sendable (inout TopicConfiguration, ConfigurationValue) -> Void

    /// The type, default, range and documentation of the key.
    public let definition: ConfigurationKey
    /// The broker's keys for this key's default. The key that takes precedence comes first.
    public let brokerKeys: [BrokerKey]
    /// Stores a value, which `definition` must have parsed, in its typed property.
    let apply: Apply

    init(_ row: ConfigurationKey, broker: [BrokerRow] = [], hasEffect: Bool = true, apply: @escaping Apply) {
        var definition = ConfigurationKey(row.name, row.type, row.defaultText, row.allowed, .clusterWide, row.summary)
        definition.hasEffect = hasEffect
        self.definition = definition
        brokerKeys = broker.map { BrokerKey($0, of: definition) }
        self.apply = apply
    }

    public var name: String { definition.name }

    /// The value of a boolean key in a topic's own settings, or else its default. Brokers' settings are not considered.
    public func isOn(in overrides: [String: String]) -> Bool {
        let value = overrides[name].flatMap { try? definition.parse($0) } ?? definition.defaultValue
        return value?.boolean ?? false
    }

    /// The keys that a topic with these settings is described with. One that Kafka 4.3 lacks is left out unless it
    /// is set, because tools copy what is described to other clusters.
    public static func described(for overrides: [String: String]) -> [TopicKey] {
        allCases.filter {
            overrides[$0.name] != nil || $0.definition.isOfKafka
        }
    }
}

extension TopicKey: RawRepresentable, Hashable, CaseIterable {
    private static let byName = Dictionary(uniqueKeysWithValues: allCases.map { ($0.name, $0) })

    /// The key with this name; nil if it is unknown.
    public init?(rawValue: String) {
        guard let key = TopicKey.byName[rawValue] else { return nil }
        self = key
    }

    public var rawValue: String { name }

    public static func == (left: TopicKey, right: TopicKey) -> Bool { left.name == right.name }

    public func hash(into hasher: inout Hasher) { hasher.combine(name) }
}

extension TopicKey {
    /// How a setting declares a broker's key for its default.
    enum BrokerRow {
        /// A key of this name with the definition of the topic's key, and with its documentation unless another is
        /// given.
        case same(String, about: String? = nil)
        /// A key with a definition of its own, in the unit of the topic's key.
        case own(ConfigurationKey)
        case minutes(ConfigurationKey)
        case hours(ConfigurationKey)
    }

    /// A broker's key that sets the default of a topic's key.
    public struct BrokerKey: Sendable {
        let definition: ConfigurationKey
        /// The length of the broker key's unit in milliseconds; 1 if both keys have the same unit.
        let factor: Int64

        public var name: String { definition.name }
    }
}

extension TopicKey.BrokerKey {
    fileprivate init(_ row: TopicKey.BrokerRow, of topic: ConfigurationKey) {
        switch row {
        case .same(let name, let summary):
            self.init(definition: topic.renamed(name, about: summary ?? topic.summary), factor: 1)
        case .own(let key): self.init(definition: key, factor: 1)
        case .minutes(let key): self.init(definition: key, factor: 60_000)
        case .hours(let key): self.init(definition: key, factor: 3_600_000)
        }
    }

    /// Converts the broker's value to the unit of the topic's key. A negative number of minutes or hours becomes -1,
    /// which means no limit.
    func topicText(of value: String) -> String {
        guard factor != 1, let number = Int64(value.trimmed) else { return value }
        if number < 0 { return "-1" }
        let product = number.multipliedReportingOverflow(by: factor)
        return String(product.overflow ? Int64.max : product.partialValue)
    }
}

extension ConfigurationKey {
    /// Whether the key is described even if it is not set. Martlet's own keys are not, nor are those of Kafka 4.4 for dead
    /// letters and delayed uploads.
    var isOfKafka: Bool {
        !["martlet.", "confluent.", "errors.deadletterqueue.", "remote.copy.lag."].contains(where: name.hasPrefix)
    }
}
