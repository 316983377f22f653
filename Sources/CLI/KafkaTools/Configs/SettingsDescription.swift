import MartletAdminCore
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol

/// `kafka-configs --describe` for topics, groups, client metrics, brokers and their loggers.
struct SettingsDescription {
    let kind: ConfigEntity.Kind
    /// Nil describes each owner of the kind.
    let owner: SettingsOwner?
    /// Whether the settings that are not set for the owner itself are printed too.
    let includesAll: Bool

    func run(in session: ClusterSession) throws {
        let existing = try findExistingOwners(in: session)
        if let owner, !existing.contains(owner), !includesAll {
            session.write("The \(kind.singular) '\(name(of: owner))' doesn't exist and doesn't have dynamic config.\n")
            return
        }
        let owners = owner.map { [$0] } ?? existing
        for owner in owners { try describe(owner, in: session) }
    }

    private func findExistingOwners(in session: ClusterSession) throws -> [SettingsOwner] {
        if kind == .groups { return try findGroups(in: session) }
        if kind == .clientMetrics {
            let names = try session.call {
                session.admin.settings.listNames(of: SettingsOwner.clientMetrics, completion: $0)
            }
            return names.sorted().map(SettingsOwner.clientMetrics)
        }
        let cluster = try session.call {
            session.client.describeCluster(topics: kind == .topics ? nil : [], completion: $0)
        }
        let brokers = cluster.brokers.keys.sorted()
        switch kind {
        case .topics: return cluster.topics.keys.sorted().map(SettingsOwner.topic)
        case .brokerLoggers: return brokers.map(SettingsOwner.brokerLoggers)
        default: return brokers.map(SettingsOwner.broker) + [.brokerDefaults]
        }
    }

    /// A group can have settings before it exists. If those groups cannot be listed, the named one may be among them.
    private func findGroups(in session: ClusterSession) throws -> [SettingsOwner] {
        var names = try session.call(session.admin.groups.list).map(\.name)
        do {
            names += try session.call { session.admin.settings.listNames(of: SettingsOwner.group, completion: $0) }
        } catch let error as ClientError where error.isNotServed {
            if let owner { names.append(name(of: owner)) }
        }
        return Set(names).sorted().map(SettingsOwner.group)
    }

    private func describe(_ owner: SettingsOwner, in session: ClusterSession) throws {
        session.write(heading(of: owner))
        let results = try session.wait {
            session.admin.settings.describe(of: [owner], includesSynonyms: true, completion: $0)
        }
        let shown = try results[0].get().filter { includesAll || $0.source != .startOfBroker && $0.isOwn(of: owner) }
        session.write(shown.map(Self.line).joined())
    }

    private func heading(of owner: SettingsOwner) -> String {
        if owner == .brokerDefaults { return "Default configs for brokers in the cluster are:\n" }
        return "\(includesAll ? "All" : "Dynamic") configs for \(kind.singular) \(name(of: owner)) are:\n"
    }

    private func name(of owner: SettingsOwner) -> String {
        switch owner {
        case .topic(let name), .group(let name), .clientMetrics(let name): name
        case .broker(let id), .brokerLoggers(let id): "\(id)"
        case .brokerDefaults: ""
        }
    }

    private static func line(of setting: DescribedSetting) -> String {
        let synonyms = setting.synonyms.map { "\($0.source.kafkaName):\($0.name)=\($0.value ?? "null")" }
        return "  \(setting.name)=\(setting.value ?? "null") sensitive=\(setting.isSensitive) "
            + "synonyms={\(synonyms.joined(separator: ", "))}\n"
    }
}
