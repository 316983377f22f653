import MartletConfiguration

/// Compares two values of a setting. Brokers describe a value in their own spelling: `0.50` as `0.5`, `TRUE` as `true`, `a, b`
/// as `a,b`.
///
/// - Parameter key: nil for a setting that this program does not know.
func areEqual(_ left: String, _ right: String, as key: ConfigurationKey?) -> Bool {
    guard let key, let leftValue = try? key.parse(left), let rightValue = try? key.parse(right) else {
        return left == right
    }
    guard key.type == .list else { return leftValue == rightValue }
    return Set(leftValue.list) == Set(rightValue.list)
}
