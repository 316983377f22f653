/// What IncrementalAlterConfigs does to a setting.
public enum ConfigOperation: Int8, Sendable {
    case set = 0
    case delete = 1
    /// Adds elements to a list.
    case append = 2
    /// Removes elements from a list.
    case subtract = 3

    /// Kafka's name, as error messages have it.
    public var name: String {
        switch self {
        case .set: "SET"
        case .delete: "DELETE"
        case .append: "APPEND"
        case .subtract: "SUBTRACT"
        }
    }
}

extension IncrementalAlterConfigsRequest.AlterableConfig {
    public init(name: String, operation: ConfigOperation, value: String?) {
        self.init(name: name, configOperation: operation.rawValue, value: value)
    }

    /// The requested operation; nil if its number is unknown.
    public var operation: ConfigOperation? { ConfigOperation(rawValue: configOperation) }
}
