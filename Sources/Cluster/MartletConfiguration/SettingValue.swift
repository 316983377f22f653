/// A Swift type in which settings are read.
public protocol SettingValue: Sendable {
    /// The types of the keys that can be read as this type.
    static var keyTypes: [ConfigurationType] { get }
    /// The value of a setting that is not set and has no default. Only optionals have one.
    static var absent: Self? { get }

    /// Converts a value that a key of one of `keyTypes` has parsed.
    static func converting(_ value: ConfigurationValue) -> Self
}

extension SettingValue {
    public static var absent: Self? { nil }

    /// Returns the default of a key, and checks that the key fits this type. The tables of keys evaluate all their
    /// declarations together, so a wrong one fails every test that uses its table.
    static func defaultValue(of key: ConfigurationKey) -> Self {
        precondition(keyTypes.contains(key.type), "\(key.name) cannot be read as \(Self.self)")
        if let value = key.defaultValue { return converting(value) }
        guard let absent else { preconditionFailure("\(key.name) needs a default or an optional type") }
        return absent
    }
}

extension Bool: SettingValue {
    public static var keyTypes: [ConfigurationType] { [.boolean] }

    public static func converting(_ value: ConfigurationValue) -> Bool { value.boolean }
}

extension Int64: SettingValue {
    public static var keyTypes: [ConfigurationType] { [.short, .int, .long] }

    public static func converting(_ value: ConfigurationValue) -> Int64 { value.integer }
}

extension Double: SettingValue {
    public static var keyTypes: [ConfigurationType] { [.double] }

    public static func converting(_ value: ConfigurationValue) -> Double { value.double }
}

extension String: SettingValue {
    public static var keyTypes: [ConfigurationType] { [.string, .className, .password] }

    public static func converting(_ value: ConfigurationValue) -> String { value.text }
}

extension [String]: SettingValue {
    public static var keyTypes: [ConfigurationType] { [.list] }

    public static func converting(_ value: ConfigurationValue) -> [String] { value.list }
}

extension OffsetResetPolicy: SettingValue {
    public static var keyTypes: [ConfigurationType] { [.string] }

    public static func converting(_ value: ConfigurationValue) -> OffsetResetPolicy {
        guard let policy = OffsetResetPolicy(value.text) else { preconditionFailure("the key allows other texts") }
        return policy
    }
}

extension Optional: SettingValue where Wrapped: SettingValue {
    public static var keyTypes: [ConfigurationType] { Wrapped.keyTypes }
    public static var absent: Wrapped?? { .some(nil) }

    public static func converting(_ value: ConfigurationValue) -> Wrapped? { Wrapped.converting(value) }
}

extension String {
    /// The text, unless it is empty: for many keys an empty value means that they are not set.
    var nilIfEmpty: String? { isEmpty ? nil : self }
}
