/// A typed setting of brokers, which is read as `settings[.offsetsRetentionMinutes]`.
///
/// The files `BrokerKeys+*.swift` declare them. Each is named after its key, in camel case and without `martlet.`.
/// `Value` is optional if the key has no default.
public struct BrokerSetting<Value: SettingValue>: Sendable {
    /// The name, type, default, range and documentation.
    public let definition: ConfigurationKey
    public let defaultValue: Value

    public var name: String { definition.name }

    init(_ definition: ConfigurationKey) {
        self.definition = definition
        defaultValue = Value.defaultValue(of: definition)
    }
}

extension BrokerKeys {
    /// Lists settings of any types for the table of all keys.
    static func definitions<each Value>(_ settings: repeat BrokerSetting<each Value>) -> [ConfigurationKey] {
        var definitions: [ConfigurationKey] = []
        for setting in repeat each settings { definitions.append(setting.definition) }
        return definitions
    }
}
