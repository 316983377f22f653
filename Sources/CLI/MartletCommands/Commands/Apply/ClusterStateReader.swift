import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletCommandSession
import MartletConfiguration
import MartletDeclarations
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletNetworking
import MartletRegularExpressions
import MartletServerAdmin

/// Reads what a cluster has of the declared things.
///
/// It asks only about the kinds that the file has, so a file of topics needs no permission for the cluster. A declared thing
/// that cannot be read is an error, and never counts as missing.
final class ClusterStateReader {
    /// Keeps a response below the brokers' limit of described settings.
    private static let topicsPerRequest = 500

    private let declarations: Declarations
    private let session: ClusterSession
    private let passwords: PasswordComparison
    private var state = ClusterState()
    /// Whether the cluster has ACLs, or limits, from earlier runs with this file.
    private var hasSetAcls = false
    private var hasSetLimits = false

    /// - Parameter subjects: what the schema registry has.
    init(input: ApplyInput, subjects: [String: ClusterState.Subject], session: ClusterSession, settings: ClientSettings)
    {
        declarations = input.declarations
        self.session = session
        passwords = PasswordComparison(declared: input.passwords, session: session, security: settings.security)
        state.subjects = subjects
        let isAnonymous = settings["security.protocol"]?.uppercased() ?? "PLAINTEXT" == "PLAINTEXT"
        state.caller = isAnonymous ? .anonymous : settings.security.passwordUser.map(Principal.user)
    }

    private var client: Client { session.client }

    /// - Parameter prunes: whether settings and limits may be removed. The brokers' defaults and the users' quotas matter then.
    func read(prunes: Bool) throws -> ClusterState {
        try awaitCurrentBrokers()
        for topics in declarations.topics.chunks(ofCount: ClusterStateReader.topicsPerRequest) {
            try readTopics(named: topics.map(\.name))
            try readSettings(of: topics)
        }
        if declarations.topics.contains(where: { $0.replicationFactor != nil }) { try readMoves() }
        let needsBrokerSettings = declarations.topics.contains {
            prunes || $0.presence == .absent || $0.settings["min.insync.replicas"] != nil
        }
        if declarations.clusterSettings != nil { try readClusterSettings() }
        if declarations.clusterSettings != nil || needsBrokerSettings { try readBrokerSettings() }
        for queue in declarations.queues { state.groups[queue.group] = try readGroup(named: queue.group) }
        try readOwners(prunes: prunes)
        if hasSetLimits || !declarations.quotas.isEmpty || prunes && !declarations.users.isEmpty { try readQuotas() }
        if hasSetAcls || !declarations.acls.isEmpty || !declarations.users.isEmpty {
            try readRules()
            try readClusterPermissions()
        }
        if declarations.acls.contains(where: { $0.rules.contains(where: \.isForSubnet) }) { try readFeatures() }
        let hasDenials = declarations.acls.contains { acl in acl.rules.contains { $0.permission == .deny } }
        if !declarations.users.isEmpty || hasDenials { try readUsers() }
        return state
    }

    /// A broker describes what it knows, even if it is cut off from etcd. Without this wait:
    ///
    /// 1. Somebody raises a retention from one day to unlimited, and one broker does not learn of it.
    /// 2. The file has two days. According to that broker this is longer, so the plan needs no `--allow`.
    private func awaitCurrentBrokers() throws {
        let cluster = try session.call { client.describeCluster(topics: [], completion: $0) }
        state.brokerCount = cluster.brokers.count
        try session.call { client.admin.cluster.awaitNewestMetadata(at: cluster.brokers.keys.sorted(), completion: $0) }
    }

    // MARK: Topics

    private func readTopics(named names: [String]) throws {
        var request = MetadataRequest()
        request.allowAutoTopicCreation = false
        request.includeTopicAuthorizedOperations = true
        request.topics = names.map(MetadataRequest.MetadataRequestTopic.init(name:))
        let response = try session.call {
            client.send(request, to: .controller, refusal: { $0.errorCode }, completion: $0)
        }
        for row in response.topics where row.errorCode != .unknownTopicOrPartition {
            let name = row.name ?? ""
            guard row.errorCode == .none else { throw ClientError(row.errorCode, doing: "finding topic \(name)") }
            var topic = ClusterState.Topic(
                partitionCount: Int32(clamping: row.partitions.count),
                replicationFactor: row.partitions.map(\.replicaNodes.count).min())
            topic.isInternal = row.isInternal
            topic.mayBeDeleted = AuthorizedOperations(row.topicAuthorizedOperations).allows(.delete)
            state.topics[name] = topic
        }
    }

    private func readSettings(of topics: [TopicDeclaration]) throws {
        let names = topics.filter { $0.presence == .present && state.topics[$0.name] != nil }.map(\.name)
        guard !names.isEmpty else { return }
        // The changes go to this broker too. Another may lag behind, and hide that a retention would get shorter.
        let results = try session.wait {
            client.admin.settings.describe(of: names.map(SettingsOwner.topic), at: .controller, completion: $0)
        }
        for (name, result) in zip(names, results) {
            let settings = try result.get()
            state.topics[name]?.settings = ClusterStateReader.values(of: settings)
            state.topics[name]?.overrides = Set(settings.filter { $0.isOwn(of: .topic(name)) }.map(\.name))
        }
    }

    /// A caller who may not list the moves sees the additional replicas of a moving topic as a wrong replication factor.
    private func readMoves() throws {
        let listed = try session.wait { client.admin.reassignments.list(completion: $0) }
        guard case .success(let moves) = listed else { return }
        for partition in moves.keys { state.topics[partition.topic]?.replicationFactor = nil }
    }

    // MARK: Settings of brokers

    private func readClusterSettings() throws {
        let results = try session.wait {
            client.admin.settings.describe(of: [.brokerDefaults], at: .controller, completion: $0)
        }
        let settings = try results[0].get()
        state.clusterSettings = ClusterStateReader.values(of: settings.filter { $0.isOwn(of: .brokerDefaults) })
    }

    /// Unless each broker tells its settings, they all count as unknown.
    private func readBrokerSettings() throws {
        let brokers = client.metadata.brokers.keys.sorted()
        let results = try session.wait(forEach: brokers) {
            client.admin.settings.describe(of: [.broker($0)], completion: $1)
        }
        let described = results.compactMap { try? $0.first?.get() }
        guard described.count == brokers.count else { return }
        state.brokerSettings = described.map(ClusterStateReader.values)
        markUndeletableTopics()
    }

    /// Kafka's protocol cannot validate a deletion.
    private func markUndeletableTopics() {
        let patterns = Set(state.brokerSettings.compactMap { $0[BrokerSetting.topicPolicyUndeletablePattern.name] })
        for text in patterns where !text.isEmpty {
            guard let pattern = try? RegularExpression(text, memoryLimit: AllowedValues.regularExpressionBytes) else {
                continue
            }
            for name in state.topics.keys.filter(pattern.matches) { state.topics[name]?.isUndeletable = true }
        }
    }

    private static func values(of settings: [DescribedSetting]) -> [String: String] {
        var values: [String: String] = [:]
        for setting in settings { values[setting.name] = setting.value }
        return values
    }

    // MARK: Queues

    private func readGroup(named name: String) throws -> ClusterState.Group {
        let groups = client.admin.groups
        var group = ClusterState.Group()
        group.settings = try session.call { groups.shareSettings(of: name, completion: $0) }
        let description = try session.call { groups.find(name, completion: $0) }
        guard let description else { return group }
        group.existence = description.kind == .share ? .shareGroup : .otherType
        let progress = try session.call { groups.progress(ofShareGroup: name, completion: $0) }
        group.topics = Set(progress.keys.map(\.topic))
        return group
    }

    // MARK: Quotas, ACLs and users

    /// A file may have set ACLs or limits earlier, although it has none now. A caller who may not read them cannot remove them either.
    private func readOwners(prunes: Bool) throws {
        let deletesUsers = declarations.users.contains { $0.presence == .absent }
        let readsAcls = prunes || deletesUsers || !declarations.acls.isEmpty
        let readsLimits = prunes || !declarations.quotas.isEmpty
        let isNeeded = declarations.owner != nil || prunes || deletesUsers
        guard isNeeded, readsAcls || readsLimits else { return }
        let level = try session.call(client.admin.cluster.formatLevel)
        guard level.hasRuleOwners else { return }
        state.owners = [:]
        if readsAcls { try addOwners(session.wait(client.admin.acls.owners)) }
        if readsLimits { try addOwners(session.wait(client.admin.quotas.owners)) }
    }

    private func addOwners(_ result: Result<[MirroredRule: [String]], ClientError>) throws {
        switch result {
        case .success(let owners):
            state.owners?.merge(owners) { _, new in new }
            for (rule, files) in owners where files.contains(where: { $0 == declarations.owner }) {
                if case .acl = rule { hasSetAcls = true } else { hasSetLimits = true }
            }
        case .failure(let error):
            let isHarmless = [.broker(.clusterAuthorizationFailed), .broker(.securityDisabled)].contains(error.code)
            guard isHarmless else { throw error }
        }
    }

    private func readQuotas() throws {
        let found = try session.call(client.admin.survey.quotas)
        state.quotas = found.quotas
        state.mirrored.formUnion(found.origins.keys)
    }

    private func readRules() throws {
        let policy: AccessPolicy
        do {
            policy = try session.call(client.admin.acls.policy)
        } catch let error as ClientError where error.code == .broker(.securityDisabled) && declarations.acls.isEmpty {
            // A cluster without an authorizer can still have users.
            return
        }
        state.authorizer = policy.authorizer
        state.mirrored.formUnion(policy.mirrored)
        state.knowsAuthorizerSettings = policy.areSettingsKnown
        state.enforcesAcls = !policy.isObserving
        state.hasSubjectAcls = policy.isOfMartlet
        if !policy.areSettingsKnown { try readSubjectRules() }
    }

    /// For a caller who may not read the settings that tell Martlet from Kafka.
    private func readSubjectRules() throws {
        let isMartlet = try session.call(client.admin.cluster.isMartlet)
        guard isMartlet else { return }
        let rules = try session.call { client.admin.acls.describe(of: .subject, completion: $0) }
        state.hasSubjectAcls = true
        for rule in rules { state.authorizer.acls.apply(AclRecord(rule)) }
    }

    private func readFeatures() throws {
        let features = try session.call(client.admin.cluster.describeFeatures)
        let level = features.first { $0.name == "metadata.version" }?.level ?? 0
        state.hasSubnetAcls = level >= ClusterImage.metadataVersionForSubnets
    }

    private func readClusterPermissions() throws {
        var request = DescribeClusterRequest()
        request.includeClusterAuthorizedOperations = true
        let response = try session.call { client.send(request, refusal: { $0.errorCode }, completion: $0) }
        state.mayAlterCluster = AuthorizedOperations(response.clusterAuthorizedOperations).allows(.alter)
    }

    private func readUsers() throws {
        let result = try session.wait { client.admin.users.describeUsers(completion: $0) }
        // For a file without users, the list only serves a warning.
        if case .failure = result, declarations.users.isEmpty { return }
        let stored = try result.get()
        state.rotatingUsers = Set(stored.filter(\.value.hasPreviousPassword).keys)
        state.userNames = Set(stored.keys)
        for user in declarations.users where stored[user.name] != nil { state.users[user.name] = .unknown }
        let compared = try passwords.compare(storedFor: stored)
        state.users.merge(compared) { _, new in new }
    }
}
