/// A key of a consumer, share or streams group, for code that checks or describes settings by their names.
public struct GroupKey: Sendable {
    /// The type, default, range and documentation of the key.
    public let definition: ConfigurationKey
    /// The broker's key for the default, if there is one.
    var brokerKey: String?
    /// The broker's settings for the smallest and the largest value that a group may set.
    var minimum: BrokerSetting<Int64>?
    var maximum: BrokerSetting<Int64>?

    public var name: String { definition.name }

    /// The key with this name; nil if it is unknown.
    public static func key(_ name: String) -> GroupKey? { byName[name] }

    private static let byName = Dictionary(uniqueKeysWithValues: all.map { ($0.name, $0) })

    static func sortedKeys<each Value>(_ settings: repeat GroupSetting<each Value>) -> [GroupKey] {
        var keys: [GroupKey] = []
        for setting in repeat each settings { keys.append(setting.key) }
        return keys.sorted { $0.name < $1.name }
    }
}

/// A typed setting of groups, which is read as `settings[.shareRecordLockDurationMs]`.
///
/// `GroupKey+Table.swift` declares them. They are named like those of `BrokerSetting`.
public struct GroupSetting<Value: SettingValue>: Sendable {
    /// What applies to a group that has no value of its own.
    enum Fallback {
        case constant(Value)
        case broker(BrokerSetting<Value>)
    }

    let key: GroupKey
    let fallback: Fallback

    public var name: String { key.name }

    /// Declares a setting whose default is the same on all brokers.
    init(_ definition: ConfigurationKey) {
        key = GroupKey(definition: definition)
        fallback = .constant(Value.defaultValue(of: definition))
    }

    /// Declares a setting without bounds that has the type, the range and the default of a setting of the broker.
    init(_ name: String, like inherited: BrokerSetting<Value>, about summary: String) {
        let model = inherited.definition
        let definition = ConfigurationKey(name, model.type, model.defaultText, model.allowed, .clusterWide, summary)
        key = GroupKey(definition: definition, brokerKey: inherited.name)
        fallback = .broker(inherited)
    }
}

extension GroupSetting<Int64> {
    /// Declares a number whose default and bounds are settings of the broker.
    init(
        _ name: String, allowed: AllowedValues, default inherited: BrokerSetting<Int64>,
        minimum: BrokerSetting<Int64>? = nil, maximum: BrokerSetting<Int64>? = nil, about summary: String
    ) {
        let definition = int(name, inherited.defaultValue, allowed, update: .clusterWide, about: summary)
        key = GroupKey(definition: definition, brokerKey: inherited.name, minimum: minimum, maximum: maximum)
        fallback = .broker(inherited)
    }
}
