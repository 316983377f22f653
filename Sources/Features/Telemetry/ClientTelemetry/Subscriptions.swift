import MartletBytes
import MartletClocks
import MartletConfiguration
import MartletRegularExpressions

/// What one client has to push, according to all subscriptions that match it.
package struct Assignment: Sendable, Equatable {
    /// Sorted prefixes of the names of metrics. Empty if the client pushes nothing, and only asks again later.
    package let prefixes: [String]
    /// The time between two pushes, or between two requests for an assignment without prefixes.
    package let intervalMs: Int64

    /// The protocol's subscription id. It changes with the assignment, and is the same on all brokers.
    package var id: Int32 {
        var hash = StableHash()
        hash.combine(UInt64(truncatingIfNeeded: intervalMs))
        for prefix in prefixes { hash.combine(prefix) }
        return Int32(truncatingIfNeeded: hash.value)
    }

    func requests(_ metric: String) -> Bool { prefixes.contains { metric.utf8.starts(with: $0.utf8) } }
}

/// The subscriptions to client metrics, with their patterns compiled.
package struct Subscriptions {
    private struct Subscription {
        let settings: ClientMetricsSettings.Values
        /// By their selectors.
        let patterns: [String: RegularExpression]
        /// When it ends, if it is a watch.
        let endMs: Int64?

        func applies(to client: ClientInstance, now: WallTime) -> Bool {
            if let endMs, endMs <= now.timestamp { return false }
            return patterns.allSatisfy { selector, pattern in pattern.matches(client.value(of: selector)) }
        }
    }

    /// Each telemetry request is compared with all subscriptions, on a shard.
    private static let maximumCount = 256
    private static let patternMemoryBytes = 128 << 10

    private var subscriptions: [Subscription] = []
    /// All watches, also those that have ended.
    package let watches: [ClientWatch]
    /// Why subscriptions have no effect, by their names.
    package private(set) var problems: [String: String] = [:]

    /// - Parameter settings: the settings of each subscription, by its name.
    package init(_ settings: [String: [String: String]]) {
        watches = settings.keys.compactMap(ClientWatch.init(name:))
        for (name, overrides) in settings.sorted(by: { $0.key < $1.key }) {
            guard subscriptions.count < Self.maximumCount else {
                problems[name] = "it and the subscriptions after it exceed the limit of \(Self.maximumCount)"
                break
            }
            let values = ClientMetricsSettings.Values(overrides)
            do {
                let patterns = try values.patterns.mapValues {
                    try RegularExpression($0, memoryLimit: Self.patternMemoryBytes)
                }
                let endMs = ClientWatch(name: name)?.endMs
                subscriptions.append(Subscription(settings: values, patterns: patterns, endMs: endMs))
            } catch {
                problems[name] = "RE2 cannot compile one of its patterns: \(error)"
            }
        }
    }

    /// Combines the subscriptions that match a client: all their metrics, at the shortest of their intervals.
    ///
    /// - Parameter idleIntervalMs: the longest time after which a client without metrics asks again.
    package func assignment(for client: ClientInstance, idleIntervalMs: Int64, now: WallTime) -> Assignment {
        let matching = subscriptions.filter { $0.applies(to: client, now: now) }.map(\.settings)
        let prefixes = Set(matching.flatMap(\.metrics))
        let intervalMs = matching.map(\.intervalMs).min() ?? idleIntervalMs
        if prefixes.isEmpty { return Assignment(prefixes: [], intervalMs: min(intervalMs, idleIntervalMs)) }
        // Only a single empty prefix selects everything in all libraries. franz-go takes "*" for a prefix.
        if prefixes.contains("*") || prefixes.contains("") { return Assignment(prefixes: [""], intervalMs: intervalMs) }
        return Assignment(prefixes: prefixes.sorted(), intervalMs: intervalMs)
    }
}
