import MartletBytes
import MartletKafkaMessages

/// A subscription to the figures of one client id, for a limited time.
///
/// It is one of Kafka's subscriptions, with the name `martlet-watch-HASH-END`. Its end is in its name because brokers
/// refuse settings that Kafka does not have. So every broker knows the end, also after a restart.
package struct ClientWatch: Sendable, Equatable {
    package typealias Change = IncrementalAlterConfigsRequest.AlterConfigsResource

    private static let namePrefix = "martlet-watch-"
    private static let intervalMs = 5_000
    private static let clientMetricsResourceType: Int8 = 16

    /// A hash of the client id, in hexadecimal digits.
    private let client: String
    /// Milliseconds since 1970.
    package let endMs: Int64

    package init(clientID: String, endMs: Int64) {
        var hash = StableHash()
        hash.combine(clientID)
        client = String(UInt64(bitPattern: hash.value), radix: 16)
        self.endMs = endMs
    }

    /// Returns nil if the subscription of this name is no watch.
    init?(name: String) {
        guard name.hasPrefix(Self.namePrefix) else { return nil }
        let parts = name.dropFirst(Self.namePrefix.count).split(separator: "-")
        guard parts.count == 2, let endMs = Int64(parts[1]) else { return nil }
        client = String(parts[0])
        self.endMs = endMs
        guard self.name == name else { return nil }
    }

    private var name: String { "\(Self.namePrefix)\(client)-\(endMs)" }

    package func isOf(clientID: String) -> Bool { self == ClientWatch(clientID: clientID, endMs: endMs) }

    /// The change of settings that begins a watch.
    package static func creation(clientID: String, endMs: Int64) -> Change {
        let settings = [
            (name: "match", value: "client_id=\(literalPattern(clientID))"),
            (name: "metrics", value: ClientFigure.subscribedMetrics.joined(separator: ",")),
            (name: "interval.ms", value: String(intervalMs)),
        ]
        return Change(
            resourceType: clientMetricsResourceType, resourceName: ClientWatch(clientID: clientID, endMs: endMs).name,
            configs: settings.map { .init(name: $0.name, operation: .set, value: $0.value) })
    }

    /// The change of settings that removes this watch.
    package var removal: Change {
        let keys = ["match", "metrics", "interval.ms"]
        return Change(
            resourceType: Self.clientMetricsResourceType, resourceName: name,
            configs: keys.map { .init(name: $0, operation: .delete, value: nil) })
    }

    /// A regular expression that matches only this text. It has neither "," nor "=", which separate patterns.
    private static func literalPattern(_ text: String) -> String {
        let pieces = text.unicodeScalars.map { scalar -> String in
            switch scalar {
            case "a"..."z", "A"..."Z", "0"..."9", "-", "_": String(scalar)
            default: "\\x{\(String(scalar.value, radix: 16))}"
            }
        }
        return pieces.joined()
    }
}
