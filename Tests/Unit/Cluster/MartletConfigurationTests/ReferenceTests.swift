import Foundation
import MartletTestSupport
import Testing

@testable import MartletConfiguration

/// docs/operate/CONFIGURATION.md is generated from the tables of keys. After a change of a key, run this test with
/// MARTLET_WRITE_DOCS=1.
@Suite struct ReferenceTests {
    private static let file = packageFolder.appendingPathComponent("docs/operate/CONFIGURATION.md")

    @Test func theReferenceSaysWhatTheTablesSay() throws {
        let text = ReferenceTests.reference()
        if ProcessInfo.processInfo.environment["MARTLET_WRITE_DOCS"] != nil {
            try text.write(to: ReferenceTests.file, atomically: true, encoding: .utf8)
        }
        #expect(try String(contentsOf: ReferenceTests.file, encoding: .utf8) == text)
    }

    private static func reference() -> String {
        let topic = TopicKey.allCases.map(\.definition).sorted { $0.name < $1.name }
        var text = """
            # Configuration

            A setting comes, strongest first, from `--set key=value`, an environment variable (`log.retention.ms` is
            `MARTLET_LOG_RETENTION_MS`, `martlet.shards` is `MARTLET_SHARDS`), the file given by `--config` (Java's
            `.properties` syntax, so Kafka's own files start), or its default. A topic's own settings are stronger than
            all of these. The settings by which something is deleted are also [stored with the data](RETENTION.md#the-stored-retention).

            An unknown key is a warning in a file or the environment. It is an error after `--set`, and if it is a
            [misspelt key](../use/INPUT.md#settings) that would have changed a setting. A value that is not
            allowed is an error wherever it stands, and so is a key that Kafka 4.0 removed. A value may have placeholders
            such as `${env:NAME}`: see [security/SECRETS.md](security/SECRETS.md). Keys with the prefix `listener.name.` cannot
            be set in the environment.

            The column *changes* says how a broker's key can be changed. `restart`: only before a start. `live`: also by
            `martlet config set` or `kafka-configs.sh`, for all brokers or for one. `live, one broker`: the same, but only
            for one. What is set live is kept, and takes precedence over everything that the process was started with; for
            one broker, also over what is set for all.
            A topic's keys and those of groups and client metrics are all live.

            ## Topics


            """
        text += table(topic.filter(\.hasEffect), "default from", brokerKeys)
        text += "\nAccepted, checked and shown, without effect yet:\n\n"
        text += table(topic.filter { !$0.hasEffect }, "default from", brokerKeys)
        text += "\n## Brokers\n\n" + table(BrokerKeys.all.filter(\.hasEffect), "changes", change)
        text += "\n## Brokers: accepted, checked and shown, without effect yet\n\n"
        text += table(BrokerKeys.all.filter { !$0.hasEffect }, "changes", change)
        text += safeguards()
        let group = GroupKey.all.map(\.definition)
        text += "\n## Groups\n\n" + table(group, "default from", brokerKeys)
        text += "\n## Client metrics\n\n"
        text += table(ClientMetricsSettings.keys, "default from", brokerKeys)
        return text
    }

    private static func safeguards() -> String {
        var text = """

            ## Safeguards that are not served yet

            These settings keep somebody out, encrypt, or forbid something. A broker that ignored them would be less safe than
            its configuration says, so it does not start with them, and they cannot be set live. Left out, none of them asks
            for anything. The same holds for their names with the prefix of a listener that the broker opens
            (`listener.name.plaintext.ssl.client.auth`).

            | key | value that a broker starts with | what is missing |
            |---|---|---|

            """
        for safeguard in BrokerKeys.safeguards where safeguard.treatment == .refused {
            let standard = BrokerKeys.key(safeguard.name)?.defaultText ?? ""
            let harmless = safeguard.harmless ?? standard
            text +=
                "| `\(safeguard.name)` | \(harmless.isEmpty ? "(empty)" : "`\(harmless)`") | \(safeguard.consequence) |\n"
        }
        let others = BrokerKeys.safeguards.filter { $0.treatment == .warned }.map {
            "`\($0.name)\($0.name.hasSuffix(".") ? "*" : "")`"
        }
        return text + "\nThe broker starts with these, and logs a warning: \(others.joined(separator: ", ")).\n"
    }

    private static func table(
        _ keys: [ConfigurationKey], _ column: String, _ content: (ConfigurationKey) -> String
    ) -> String {
        var text =
            "| key | type | default | allowed | \(column) | what it is |\n|---|---|---|---|---|---|\n"
        for key in keys {
            let cells = [
                "`\(key.name)`", typeName(key.type), key.defaultText.map { $0.isEmpty ? "(empty)" : "`\($0)`" } ?? "–",
                key.allowed.summary ?? "", content(key), key.summary,
            ]
            text += "| " + cells.joined(separator: " | ") + " |\n"
        }
        return text
    }

    /// The broker's keys for the default of a topic's key.
    private static func brokerKeys(_ key: ConfigurationKey) -> String {
        let names =
            TopicKey(rawValue: key.name)?.brokerKeys.map(\.name) ?? GroupKey.key(key.name)?.brokerKey.map { [$0] }
        return (names ?? []).map { "`\($0)`" }.joined(separator: ", ")
    }

    private static func change(_ key: ConfigurationKey) -> String {
        switch key.update {
        case .readOnly: "restart"
        case .perBroker: "live, one broker"
        case .clusterWide: "live"
        }
    }

    private static func typeName(_ type: ConfigurationType) -> String {
        type == .className ? "class" : String(describing: type)
    }
}
