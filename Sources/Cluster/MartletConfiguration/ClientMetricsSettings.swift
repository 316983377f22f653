import MartletTextFormats

/// The settings of a client metrics subscription, which says what clients report.
public enum ClientMetricsSettings {
    /// All keys, sorted by name.
    public static let keys: [ConfigurationKey] = [
        int(
            "interval.ms", 300_000, update: .clusterWide,
            about: "Milliseconds between two reports of metrics by a client."),
        list(
            "match", "", update: .clusterWide,
            about: "Clients that report metrics: selector=pattern, comma separated; empty: all clients."),
        list(
            "metrics", "", update: .clusterWide,
            about: "Prefixes of the names of the metrics that clients report, comma separated; *: all metrics."),
    ]

    private static let byName = Dictionary(uniqueKeysWithValues: keys.map { ($0.name, $0) })
    private static let intervals: ClosedRange<Int64> = 100...3_600_000
    private static let selectors: Set = [
        "client_instance_id", "client_id", "client_software_name", "client_software_version",
        "client_source_address", "client_source_port",
    ]

    public enum Refusal: Error, Equatable, Sendable {
        /// An unknown key, or an interval outside its range.
        case request(String)
        /// A value of a wrong type or form.
        case value(String)
    }

    /// Checks all settings of a subscription. The messages are Kafka's.
    ///
    /// - Throws: for the first unknown key or invalid value, in the order of names.
    public static func check(_ overrides: [String: String]) throws(Refusal) {
        for (name, text) in overrides.sorted(by: { $0.key < $1.key }) {
            guard let key = byName[name] else { throw .request("Unknown client metrics configuration: \(name)") }
            let value: ConfigurationValue
            do { value = try key.parse(text) } catch { throw .value(error.message) }
            switch value {
            case .integer(let interval) where !intervals.contains(interval):
                throw .request(
                    "Invalid value \(interval) for interval.ms, interval must be between 100 and 3600000 (1 hour)")
            case .list(let patterns) where name == "match":
                for pattern in patterns where !isPattern(pattern) {
                    throw .value("Illegal client matching pattern: \(pattern)")
                }
            default: break
            }
        }
    }

    /// The settings of one subscription, with the defaults of those that it does not set.
    public struct Values {
        public private(set) var intervalMs: Int64 = 0
        /// Prefixes of the names of metrics.
        public private(set) var metrics: [String] = []
        /// Regular expressions by their selectors. Of a repeated selector the last counts, as in Kafka.
        public private(set) var patterns: [String: String] = [:]

        /// - Parameter overrides: settings that have passed `check`.
        public init(_ overrides: [String: String]) {
            for key in keys {
                switch try? key.parse(overrides[key.name] ?? key.defaultText ?? "") {
                case .integer(let interval)?: intervalMs = interval
                case .list(let prefixes)? where key.name == "metrics": metrics = prefixes
                case .list(let conditions)?:
                    for condition in conditions {
                        let parts = condition.split(separator: "=", omittingEmptySubsequences: false)
                        guard parts.count == 2 else { continue }
                        patterns[String(parts[0]).trimmed] = String(parts[1]).trimmed
                    }
                default: break
                }
            }
        }
    }

    private static func isPattern(_ text: String) -> Bool {
        let parts = text.split(separator: "=", omittingEmptySubsequences: false)
        return parts.count == 2 && selectors.contains(String(parts[0]).trimmed) && isBalanced(parts[1])
    }

    /// Whether all brackets are closed. That is the only check of the expression, which is not compiled.
    private static func isBalanced(_ pattern: Substring) -> Bool {
        var open: [Character] = []
        var isEscaped = false
        for character in pattern {
            defer { isEscaped = character == "\\" && !isEscaped }
            if isEscaped { continue }
            switch character {
            case "[" where open.last != "[": open.append("[")
            case "]" where open.last == "[": open.removeLast()
            case "(" where open.last != "[": open.append("(")
            case ")" where open.last != "[":
                guard open.popLast() == "(" else { return false }
            default: break
            }
        }
        return open.isEmpty
    }

    /// Describes all settings of a subscription.
    public static func describe(_ overrides: [String: String]) -> [SettingDescription] {
        keys.map { key in
            let own = overrides[key.name].map {
                [SettingDescription.Synonym(name: key.name, value: $0, source: .clientMetrics)]
            }
            return SettingDescription(
                name: key.name, text: overrides[key.name] ?? key.defaultText, key: key, isReadOnly: false,
                synonyms: own ?? [])
        }
    }
}
