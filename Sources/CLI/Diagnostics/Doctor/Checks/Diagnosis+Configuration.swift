import MartletAdminCore
import MartletConfiguration
import MartletPlainText
import MartletServerAdmin

/// Checks for settings that are invalid or conflict with each other.
extension Diagnosis {
    package mutating func examine(_ problems: ConfigurationProblems) {
        for problem in problems.problems { report(problem, .error, "The broker does not start.") }
    }

    package mutating func examine(_ configuration: BrokerConfiguration) {
        let written = configuration.settings.written
        observe("settings", written.isEmpty ? "defaults only" : "\(written.count) given, defaults for the others")
        for warning in configuration.warnings {
            switch warning.kind {
            case .unknownKey: report(warning, .warning, "The setting has no effect.")
            case .unused, .unserved: report(warning, .note, "The setting has no effect.")
            case .unsuitable: report(warning, .warning, "The broker may not do what was meant.")
            }
        }
        let said = configuration.warnings.map(\.key)
        examineUnused(written.keys.filter { !said.contains($0) }.sorted())
        examineReplication(configuration)
        examineRetention(configuration)
        examineSizes(configuration)
        examineDurability(configuration)
    }

    private mutating func report(_ problem: ConfigurationProblem, _ severity: Finding.Severity, _ why: String) {
        let code =
            switch problem.kind {
            case .unknownKey: "settings.unknown"
            case .unused: "settings.unused"
            case .unserved: "settings.unserved"
            case .unsuitable: severity == .error ? "settings.invalid" : "settings.doubtful"
            }
        find(severity, code, problem.description, why: why, fix: Diagnosis.fix(of: problem))
    }

    private static func fix(of problem: ConfigurationProblem) -> String {
        let place =
            switch problem.origin {
            case .file(let path, let line): "in line \(line) of \(path)"
            case .environment(let variable): "in the environment (\(variable))"
            case .argument(let option): "at \(option)"
            case .runTime, .storedRetention, .derivedDefault, .defaultValue: "of \(problem.key)"
            }
        switch problem.kind {
        case .unused: return "remove it \(place), or ignore this"
        case .unserved:
            return
                "add what it needs, or check the spelling of that; remove it \(place) only if the broker may run without this protection"
        case .unsuitable: return "correct it \(place); docs/operate/CONFIGURATION.md lists all settings"
        case .unknownKey: break
        }
        return problem.suggestion.map { "change it to \($0) \(place)" } ?? "remove it \(place)"
    }

    private mutating func examineUnused(_ names: [String]) {
        let unused = names.filter { BrokerKeys.key($0)?.hasEffect == false }
        guard !unused.isEmpty else { return }
        find(
            .note, "settings.unused", "settings without effect: \(unused.joined(separator: ", "))",
            why: "They are settings of Kafka that Martlet accepts but does not need.",
            fix: "remove them, or ignore this"
        )
    }

    private mutating func examineReplication(_ configuration: BrokerConfiguration) {
        let automatic = configuration.metadataStore == nil ? 1 : AutomaticReplication.fullFactor
        let factor = configuration.topics.replicationFactor.map { Int($0) } ?? automatic
        if factor > 1, configuration.metadataStore == nil {
            find(
                .error, "settings.replication", "default.replication.factor is \(factor), and there is one broker",
                why: "Topics cannot be created unless the request gives a number of replicas.",
                fix: "--set default.replication.factor=1")
        }
        if let minimum = configuration.topics.defaults.minInSyncReplicas, minimum > factor {
            find(
                .error, "settings.insync", "min.insync.replicas is \(minimum), with \(counted(factor, "replica"))",
                why: "Every producer with acks=all is refused, because there are never enough replicas.",
                fix: "--set min.insync.replicas=\(factor)")
        }
    }

    private mutating func examineRetention(_ configuration: BrokerConfiguration) {
        let defaults = configuration.topics.defaults
        let interval = configuration.logs.retentionCheckInterval
        if let kept = defaults.retentionMilliseconds, kept < interval {
            find(
                .warning, "settings.check",
                "records expire after \(kept) ms, but the broker checks only every \(interval) ms",
                why: "Expired records are kept until the next check.",
                fix: "--set log.retention.check.interval.ms=\(max(kept, 1_000))"
            )
        }
        if defaults.cleanupPolicy == .delete, defaults.retentionBytes == nil, defaults.retentionMilliseconds == nil {
            find(
                .warning, "settings.forever", "nothing is ever deleted: neither time nor bytes limit a topic",
                why: "The disk fills until producers are refused.", fix: "--set log.retention.hours=168")
        }
    }

    private mutating func examineSizes(_ configuration: BrokerConfiguration) {
        let batch = configuration.topics.defaults.maxMessageBytes
        let request = configuration.network.maximumRequestBytes
        if batch > request {
            find(
                .error, "settings.message.request",
                "message.max.bytes (\(batch)) is more than socket.request.max.bytes (\(request))",
                why: "The connection of a producer that sends such a batch is closed, again and again.",
                fix: "--set message.max.bytes=\(request - request / 16)")
        }
        if configuration.logs.verifiesCompressed, batch > configuration.logs.maximumDecompressedBytes {
            find(
                .warning, "settings.message.decompressed",
                "message.max.bytes (\(batch)) is more than the limit for decompressed batches",
                why: "Batches of that size are refused when they are compressed.",
                fix: "--set martlet.produce.maximum.decompressed.bytes=\(batch)")
        }
        let replica = Int(clamping: configuration.settings[.replicaFetchMaxBytes])
        // Kafka's own defaults differ by these 12 bytes, the offset and length before a batch.
        if batch - 12 > replica {
            find(
                .note, "settings.message.replica",
                "message.max.bytes (\(batch)) is more than replica.fetch.max.bytes (\(replica))",
                why: "Followers can only fetch such batches one at a time.",
                fix: "--set replica.fetch.max.bytes=\(batch)")
        }
    }

    private mutating func examineDurability(_ configuration: BrokerConfiguration) {
        let messages = configuration.topics.defaults.flushMessages
        guard messages > 1 else { return }
        find(
            .note, "settings.durability",
            "log.flush.interval.messages is \(messages): records are acknowledged before they are synced",
            why: "A power failure may destroy the newest records, as with Kafka's own default.",
            fix: "--set log.flush.interval.messages=1, or flush.messages=1 for important topics")
    }
}
