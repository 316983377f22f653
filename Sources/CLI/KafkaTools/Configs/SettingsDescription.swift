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

    func start(in session: ClusterSession) {
        findExistingOwners(in: session) { existing in
            if let owner, !existing.contains(owner), !includesAll {
                session.write(
                    "The \(kind.singular) '\(name(of: owner))' doesn't exist and doesn't have dynamic config.\n")
                return session.finish()
            }
            let finish = session.orFail { (_: Void) in session.finish() }
            session.client.changeEach(owner.map { [$0] } ?? existing, completion: finish) { owner, next in
                describe(owner, in: session, completion: next)
            }
        }
    }

    private func findExistingOwners(in session: ClusterSession, completion: @escaping ([SettingsOwner]) -> Void) {
        if kind == .groups { return findGroups(in: session, completion: completion) }
        if kind == .clientMetrics {
            let listed = session.orFail { (names: [String]) in
                completion(names.sorted().map(SettingsOwner.clientMetrics))
            }
            return session.admin.settings.listNames(of: SettingsOwner.clientMetrics, completion: listed)
        }
        session.call({ session.client.describeCluster(topics: kind == .topics ? nil : [], completion: $0) }) {
            cluster in
            let brokers = cluster.brokers.keys.sorted()
            switch kind {
            case .topics: completion(cluster.topics.keys.sorted().map(SettingsOwner.topic))
            case .brokerLoggers: completion(brokers.map(SettingsOwner.brokerLoggers))
            default: completion(brokers.map(SettingsOwner.broker) + [.brokerDefaults])
            }
        }
    }

    /// A group can have settings before it exists. If those groups cannot be listed, the named one may be among them.
    private func findGroups(in session: ClusterSession, completion: @escaping ([SettingsOwner]) -> Void) {
        session.call({ session.admin.groups.list(completion: $0) }) { groups in
            let listed = session.orFail { (configured: [String]) in
                completion(Set(groups.map(\.name) + configured).sorted().map(SettingsOwner.group))
            }
            let named = owner.map { [name(of: $0)] } ?? []
            session.admin.settings.listNames(of: SettingsOwner.group) { result in
                listed(result.flatMapError { $0.isNotServed ? .success(named) : .failure($0) })
            }
        }
    }

    private func describe(
        _ owner: SettingsOwner, in session: ClusterSession, completion: @escaping AdminCompletion<Void>
    ) {
        session.write(heading(of: owner))
        session.admin.settings.describe(of: [owner], includesSynonyms: true) { results in
            guard case .success(let settings) = results[0] else { return completion(results[0].map { _ in }) }
            let shown = settings.filter { includesAll || $0.source != .startOfBroker && $0.isOwn(of: owner) }
            session.write(shown.map(Self.line).joined())
            completion(.success(()))
        }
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
