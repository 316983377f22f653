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
    private typealias Step = (@escaping AdminCompletion<Void>) -> Void

    /// Keeps a response below the brokers' limit of described settings.
    private static let topicsPerRequest = 500

    private let declarations: Declarations
    private let client: Client
    private let passwords: PasswordComparison
    private var state = ClusterState()
    /// Whether the cluster has ACLs, or limits, from earlier runs with this file.
    private var hasSetAcls = false
    private var hasSetLimits = false

    /// - Parameter subjects: what the schema registry has.
    init(input: ApplyInput, subjects: [String: ClusterState.Subject], session: ClusterSession, settings: ClientSettings)
    {
        declarations = input.declarations
        client = session.client
        passwords = PasswordComparison(declared: input.passwords, session: session, security: settings.security)
        state.subjects = subjects
        let isAnonymous = settings["security.protocol"]?.uppercased() ?? "PLAINTEXT" == "PLAINTEXT"
        state.caller = isAnonymous ? .anonymous : settings.security.passwordUser.map(Principal.user)
    }

    /// - Parameter prunes: whether settings and limits may be removed. The brokers' defaults and the users' quotas matter then.
    func read(prunes: Bool, completion: @escaping AdminCompletion<ClusterState>) {
        var steps: [Step] = [awaitCurrentBrokers]
        for topics in declarations.topics.chunks(ofCount: ClusterStateReader.topicsPerRequest) {
            steps.append { self.readTopics(named: topics.map(\.name), completion: $0) }
            steps.append { self.readSettings(of: topics, completion: $0) }
        }
        if declarations.topics.contains(where: { $0.replicationFactor != nil }) { steps.append(readMoves) }
        let needsBrokerSettings = declarations.topics.contains {
            prunes || $0.presence == .absent || $0.settings["min.insync.replicas"] != nil
        }
        if declarations.clusterSettings != nil {
            steps += [readClusterSettings, readBrokerSettings]
        } else if needsBrokerSettings {
            steps.append(readBrokerSettings)
        }
        for queue in declarations.queues { steps.append { self.readGroup(named: queue.group, completion: $0) } }
        steps.append { self.readOwners(prunes: prunes, completion: $0) }
        steps.append { self.readQuotasIfNeeded(prunes: prunes, completion: $0) }
        steps.append(readRulesIfNeeded)
        if declarations.acls.contains(where: { $0.rules.contains(where: \.isForSubnet) }) { steps.append(readFeatures) }
        let hasDenials = declarations.acls.contains { acl in acl.rules.contains { $0.permission == .deny } }
        if !declarations.users.isEmpty || hasDenials { steps.append(readUsers) }
        client.changeEach(steps, completion: { completion($0.map { self.state }) }, { step, next in step(next) })
    }

    /// A broker describes what it knows, even if it is cut off from etcd. Without this wait:
    ///
    /// 1. Somebody raises a retention from one day to unlimited, and one broker does not learn of it.
    /// 2. The file has two days. According to that broker this is longer, so the plan needs no `--allow`.
    private func awaitCurrentBrokers(completion: @escaping AdminCompletion<Void>) {
        let found = orFail(completion) { [self] (cluster: ClusterMetadata) in
            state.brokerCount = cluster.brokers.count
            client.admin.cluster.awaitNewestMetadata(at: cluster.brokers.keys.sorted(), completion: completion)
        }
        client.describeCluster(topics: [], completion: found)
    }

    // MARK: Topics

    private func readTopics(named names: [String], completion: @escaping AdminCompletion<Void>) {
        var request = MetadataRequest()
        request.allowAutoTopicCreation = false
        request.includeTopicAuthorizedOperations = true
        request.topics = names.map(MetadataRequest.MetadataRequestTopic.init(name:))
        let described = orFail(completion) { [self] (response: MetadataResponse) in
            for row in response.topics where row.errorCode != .unknownTopicOrPartition {
                let name = row.name ?? ""
                guard row.errorCode == .none else {
                    return completion(.failure(ClientError(row.errorCode, doing: "finding topic \(name)")))
                }
                var topic = ClusterState.Topic(
                    partitionCount: Int32(clamping: row.partitions.count),
                    replicationFactor: row.partitions.map(\.replicaNodes.count).min())
                topic.isInternal = row.isInternal
                topic.mayBeDeleted = AuthorizedOperations(row.topicAuthorizedOperations).allows(.delete)
                state.topics[name] = topic
            }
            completion(.success(()))
        }
        client.send(request, to: .controller, refusal: { $0.errorCode }, completion: described)
    }

    private func readSettings(of topics: [TopicDeclaration], completion: @escaping AdminCompletion<Void>) {
        let names = topics.filter { $0.presence == .present && state.topics[$0.name] != nil }.map(\.name)
        guard !names.isEmpty else { return completion(.success(())) }
        // The changes go to this broker too. Another may lag behind, and hide that a retention would get shorter.
        client.admin.settings.describe(of: names.map(SettingsOwner.topic), at: .controller) { [self] results in
            for (name, result) in zip(names, results) {
                switch result {
                case .failure(let error): return completion(.failure(error))
                case .success(let settings):
                    state.topics[name]?.settings = ClusterStateReader.values(of: settings)
                    state.topics[name]?.overrides = Set(settings.filter { $0.isOwn(of: .topic(name)) }.map(\.name))
                }
            }
            completion(.success(()))
        }
    }

    /// A caller who may not list the moves sees the additional replicas of a moving topic as a wrong replication factor.
    private func readMoves(completion: @escaping AdminCompletion<Void>) {
        client.admin.reassignments.list { [self] result in
            for partition in ((try? result.get()) ?? [:]).keys {
                state.topics[partition.topic]?.replicationFactor = nil
            }
            completion(.success(()))
        }
    }

    // MARK: Settings of brokers

    private func readClusterSettings(completion: @escaping AdminCompletion<Void>) {
        let described = orFail(completion) { [self] (settings: [DescribedSetting]) in
            state.clusterSettings = ClusterStateReader.values(of: settings.filter { $0.isOwn(of: .brokerDefaults) })
            completion(.success(()))
        }
        client.admin.settings.describe(of: [.brokerDefaults], at: .controller) { described($0[0]) }
    }

    /// Unless each broker tells its settings, they all count as unknown.
    private func readBrokerSettings(completion: @escaping AdminCompletion<Void>) {
        let brokers = client.metadata.brokers.keys.sorted()
        let results = ResultCollector<[DescribedSetting]?>(count: brokers.count) { [self] described in
            if !described.contains(nil) {
                state.brokerSettings = described.compactMap { $0.map(ClusterStateReader.values) }
                markUndeletableTopics()
            }
            completion(.success(()))
        }
        for (index, broker) in brokers.enumerated() {
            client.admin.settings.describe(of: [.broker(broker)]) { results.put(try? $0.first?.get(), at: index) }
        }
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

    private func readGroup(named name: String, completion: @escaping AdminCompletion<Void>) {
        let groups = client.admin.groups
        state.groups[name] = ClusterState.Group()
        let positioned = orFail(completion) { [self] (progress: [TopicPartition: ShareProgress]) in
            state.groups[name]?.topics = Set(progress.keys.map(\.topic))
            completion(.success(()))
        }
        let found = orFail(completion) { [self] (group: GroupDescription?) in
            guard let group else { return completion(.success(())) }
            state.groups[name]?.existence = group.kind == .share ? .shareGroup : .otherType
            groups.progress(ofShareGroup: name, completion: positioned)
        }
        let configured = orFail(completion) { [self] (settings: [String: String]) in
            state.groups[name]?.settings = settings
            groups.find(name, completion: found)
        }
        groups.shareSettings(of: name, completion: configured)
    }

    // MARK: Quotas, ACLs and users

    /// A file may have set ACLs or limits earlier, although it has none now. A caller who may not read them cannot remove them either.
    private func readOwners(prunes: Bool, completion: @escaping AdminCompletion<Void>) {
        var readers: [(@escaping AdminCompletion<[MirroredRule: [String]]>) -> Void] = []
        let deletesUsers = declarations.users.contains { $0.presence == .absent }
        if prunes || deletesUsers || !declarations.acls.isEmpty { readers.append(client.admin.acls.owners) }
        if prunes || !declarations.quotas.isEmpty { readers.append(client.admin.quotas.owners) }
        let isNeeded = declarations.owner != nil || prunes || deletesUsers
        guard isNeeded, !readers.isEmpty else { return completion(.success(())) }
        let found = orFail(completion) { [self] (level: FormatLevel) in
            guard level.hasRuleOwners else { return completion(.success(())) }
            state.owners = [:]
            client.changeEach(readers, completion: completion) { read, next in
                read { next(self.addOwners($0)) }
            }
        }
        client.admin.cluster.formatLevel(completion: found)
    }

    private func addOwners(_ result: Result<[MirroredRule: [String]], ClientError>) -> Result<Void, ClientError> {
        switch result {
        case .success(let owners):
            state.owners?.merge(owners) { _, new in new }
            for (rule, files) in owners where files.contains(where: { $0 == declarations.owner }) {
                if case .acl = rule { hasSetAcls = true } else { hasSetLimits = true }
            }
            return .success(())
        case .failure(let error):
            let isHarmless = [.broker(.clusterAuthorizationFailed), .broker(.securityDisabled)].contains(error.code)
            return isHarmless ? .success(()) : .failure(error)
        }
    }

    private func readQuotasIfNeeded(prunes: Bool, completion: @escaping AdminCompletion<Void>) {
        let isNeeded = hasSetLimits || !declarations.quotas.isEmpty || prunes && !declarations.users.isEmpty
        guard isNeeded else { return completion(.success(())) }
        client.admin.survey.quotas { [self] result in
            if case .success(let found) = result {
                state.quotas = found.quotas
                state.mirrored.formUnion(found.origins.keys)
            }
            completion(result.map { _ in })
        }
    }

    private func readRulesIfNeeded(completion: @escaping AdminCompletion<Void>) {
        let isNeeded = hasSetAcls || !declarations.acls.isEmpty || !declarations.users.isEmpty
        guard isNeeded else { return completion(.success(())) }
        readRules(completion: orFail(completion) { [self] (_: Void) in readClusterPermissions(completion: completion) })
    }

    private func readRules(completion: @escaping AdminCompletion<Void>) {
        client.admin.acls.policy { [self] result in
            switch result {
            case .failure(let error):
                // A cluster without an authorizer can still have users.
                let isHarmless = error.code == .broker(.securityDisabled) && declarations.acls.isEmpty
                completion(isHarmless ? .success(()) : .failure(error))
            case .success(let policy):
                state.authorizer = policy.authorizer
                state.mirrored.formUnion(policy.mirrored)
                state.knowsAuthorizerSettings = policy.areSettingsKnown
                state.enforcesAcls = !policy.isObserving
                state.hasSubjectAcls = policy.isOfMartlet
                if policy.areSettingsKnown {
                    completion(.success(()))
                } else {
                    findSubjectRules(completion: completion)
                }
            }
        }
    }

    /// For a caller who may not read the settings that tell Martlet from Kafka.
    private func findSubjectRules(completion: @escaping AdminCompletion<Void>) {
        let answered = orFail(completion) { [self] (isMartlet: Bool) in
            if isMartlet { readSubjectRules(completion: completion) } else { completion(.success(())) }
        }
        client.admin.cluster.isMartlet(completion: answered)
    }

    private func readSubjectRules(completion: @escaping AdminCompletion<Void>) {
        let described = orFail(completion) { [self] (rules: [AclBinding]) in
            state.hasSubjectAcls = true
            for rule in rules { state.authorizer.acls.apply(AclRecord(rule)) }
            completion(.success(()))
        }
        client.admin.acls.describe(of: .subject, completion: described)
    }

    private func readFeatures(completion: @escaping AdminCompletion<Void>) {
        let described = orFail(completion) { [self] (features: [ClusterFeature]) in
            let level = features.first { $0.name == "metadata.version" }?.level ?? 0
            state.hasSubnetAcls = level >= ClusterImage.metadataVersionForSubnets
            completion(.success(()))
        }
        client.admin.cluster.describeFeatures(completion: described)
    }

    private func readClusterPermissions(completion: @escaping AdminCompletion<Void>) {
        var request = DescribeClusterRequest()
        request.includeClusterAuthorizedOperations = true
        let described = orFail(completion) { [self] (response: DescribeClusterResponse) in
            state.mayAlterCluster = AuthorizedOperations(response.clusterAuthorizedOperations).allows(.alter)
            completion(.success(()))
        }
        client.send(request, refusal: { $0.errorCode }, completion: described)
    }

    private func readUsers(completion: @escaping AdminCompletion<Void>) {
        let described = orFail(completion) { [self] (stored: [Name: DescribedUser]) in
            state.rotatingUsers = Set(stored.filter(\.value.hasPreviousPassword).keys)
            state.userNames = Set(stored.keys)
            let existing = declarations.users.filter { stored[$0.name] != nil }
            for user in existing { state.users[user.name] = .unknown }
            passwords.compare(storedFor: stored) { [self] result in
                completion(result.map { compared in state.users.merge(compared) { _, new in new } })
            }
        }
        client.admin.users.describeUsers { [self] result in
            // For a file without users, the list only serves a warning.
            if case .failure = result, declarations.users.isEmpty { return completion(.success(())) }
            described(result)
        }
    }
}
