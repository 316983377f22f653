import MartletAdminCore
import MartletAuthorization
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring

/// The groups of a source, by name: what each has, or why that is not known.
public struct SourceGroups {
    /// Of all but share groups.
    public var committedOffsets: [String: Result<[TopicPartition: GroupOffset], ClientError>] = [:]
    public var shareGroups: [String: Result<SourceShareGroup, ClientError>] = [:]
}

/// What a mirror reads from its source, and so do the commands that mirror or compare topics.
public struct SourceSurvey {
    package let client: Client

    /// The id of the cluster, and the topics that are selected, by name, with their settings.
    public func topics(
        _ selection: TopicSelection,
        completion: @escaping (Result<(cluster: ClusterMetadata, topics: [SourceTopic]), ClientError>) -> Void
    ) {
        topics(where: selection.selects, completion: completion)
    }

    /// The same for the topics whose names meet a condition.
    public func topics(
        where isSelected: @escaping (String) -> Bool,
        completion: @escaping (Result<(cluster: ClusterMetadata, topics: [SourceTopic]), ClientError>) -> Void
    ) {
        client.describeCluster { [weak client] result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let cluster):
                let topics = cluster.topics.values.filter { isSelected($0.name) }.sorted { $0.name < $1.name }
                    .map {
                        SourceTopic(
                            name: $0.name, id: $0.id, partitionCount: Int32(clamping: $0.partitions.count),
                            replicationFactor: Int16(clamping: $0.partitions.map(\.replicas.count).min() ?? 1))
                    }
                let byLeader = topics.sorted { cluster.firstLeader(of: $0) ?? -1 < cluster.firstLeader(of: $1) ?? -1 }
                client?.admin.survey.addSettings(to: byLeader[...], of: cluster, []) { result in
                    completion(result.map { described in (cluster, described.sorted { $0.name < $1.name }) })
                }
            }
        }
    }

    /// Asks a leader of each topic. A broker describes a topic with its own defaults, even if it has no replica of it.
    private func addSettings(
        to rest: ArraySlice<SourceTopic>, of cluster: ClusterMetadata, _ done: consuming [SourceTopic],
        completion: @escaping (Result<[SourceTopic], ClientError>) -> Void
    ) {
        let known = done
        guard let first = rest.first else { return completion(.success(known)) }
        let leader = cluster.firstLeader(of: first)
        let some = rest.prefix(200).prefix { cluster.firstLeader(of: $0) == leader }
        let broker: Destination? = leader.map { .node($0) }
        client.admin.settings.describe(of: some.map { .topic($0.name) }, at: broker) { [weak client] results in
            var described = known
            for (var topic, result) in zip(some, results) {
                switch result {
                // The topic was deleted a moment ago.
                case .failure(let error) where error.code == .broker(.unknownTopicOrPartition): continue
                case .failure(let error): return completion(.failure(error))
                case .success(let settings):
                    for setting in settings { topic.settings[setting.name] = setting.value }
                    topic.ownKeys = Set(settings.filter { $0.source == .topic }.map(\.name))
                    described.append(topic)
                }
            }
            client?.admin.survey.addSettings(
                to: rest.dropFirst(some.count), of: cluster, described, completion: completion)
        }
    }

    /// The groups whose names match.
    public func groups(matching patterns: NamePatterns, completion: @escaping AdminCompletion<SourceGroups>) {
        guard !patterns.isEmpty else { return completion(.success(SourceGroups())) }
        let listed = orFail(completion) { (all: [ListedGroup]) in
            let matching = all.filter { patterns.matches($0.name) }
            let shared = Set(matching.filter { $0.type?.lowercased() == "share" }.map(\.name))
            // Without the progress of its redrives, a queue would get the dead jobs again that were sent back before.
            let trackedNames = shared.union(shared.map(BuiltInLetterTopic.name(of:)))
            let progressGroups = Set(trackedNames.map(redriveProgressGroup)).intersection(all.map(\.name))
            let others = progressGroups.union(matching.map(\.name)).subtracting(shared)
            let configured = orFail(completion) { (names: [String]) in
                // A share group has its settings before its first worker creates it.
                let candidates = shared.union(names.filter(patterns.matches)).subtracting(others)
                query(others, by: { client.committedOffsets(of: $0, completion: $1) }) { offsets in
                    query(candidates, by: { shareGroup(named: $0, exists: shared.contains($0), completion: $1) }) {
                        shareGroups in
                        completion(.success(SourceGroups(committedOffsets: offsets, shareGroups: shareGroups)))
                    }
                }
            }
            configuredGroups(completion: configured)
        }
        client.admin.groups.list(completion: listed)
    }

    /// The names that have settings of groups. There are none if the source is older than Kafka 4.1, or does not tell.
    private func configuredGroups(completion: @escaping AdminCompletion<[String]>) {
        client.admin.settings.listNames(of: SettingsOwner.group) { result in
            let hidden: [ClientError.Code] = [
                .unsupportedVersion, .broker(.unsupportedVersion), .broker(.clusterAuthorizationFailed),
            ]
            guard case .failure(let error) = result, hidden.contains(error.code) else { return completion(result) }
            completion(.success([]))
        }
    }

    private func shareGroup(named name: String, exists: Bool, completion: @escaping AdminCompletion<SourceShareGroup>) {
        let configured = orFail(completion) { (settings: [String: String]) in
            guard exists else { return completion(.success(SourceShareGroup(name: name, settings: settings))) }
            let described = orFail(completion) { (positions: SharePositions) in
                let group = SourceShareGroup(
                    name: name, settings: settings, startOffsets: positions.progress.mapValues(\.start),
                    unknownPartitions: positions.unknownPartitions)
                completion(.success(group))
            }
            client.admin.groups.sharePositions(of: name, completion: described)
        }
        client.admin.groups.shareSettings(of: name, completion: configured)
    }

    /// Makes a request for each group, with at most 16 under way.
    private func query<Value>(
        _ groups: Set<String>, by request: @escaping (String, @escaping AdminCompletion<Value>) -> Void,
        completion: @escaping ([String: Result<Value, ClientError>]) -> Void
    ) {
        guard !groups.isEmpty else { return completion([:]) }
        var rest = groups
        var results: [String: Result<Value, ClientError>] = [:]
        func queryNext() {
            guard let group = rest.popFirst() else { return }
            request(group) { result in
                results[group] = result
                if results.count == groups.count { completion(results) } else { queryNext() }
            }
        }
        for _ in 0..<16 { queryNext() }
    }

    /// All ACLs of the types that Kafka has, and the origins of those that a mirror of Martlet has imported.
    public func acls(
        completion: @escaping (Result<(acls: [AclBinding], origins: [MirroredRule: Origins]), ClientError>) -> Void
    ) {
        var request = DescribeAclsRequest(allOf: nil)
        request.asksForOrigins = true
        client.admin.acls.describe(request, at: .controller) { result in
            completion(
                result.map { response in
                    let all = response.rulesWithOrigins
                    var origins: [MirroredRule: Origins] = [:]
                    for (rule, text) in all where !text.isEmpty { origins[.acl(rule)] = Origins(text) }
                    return (all.map(\.rule), origins)
                })
        }
    }

    /// All quotas as Martlet's metadata has them, and the origins of those that a mirror of Martlet has imported.
    public func quotas(
        completion:
            @escaping (
                Result<(quotas: [ClientQuotaEntity: [String: Double]], origins: [MirroredRule: Origins]), ClientError>
            ) -> Void
    ) {
        client.admin.quotas.describe(of: [:], includesOrigins: true) { result in
            completion(
                result.map { all in
                    var quotas: [ClientQuotaEntity: [String: Double]] = [:]
                    var origins: [MirroredRule: Origins] = [:]
                    for described in all where !described.entity.isEmpty {
                        let entity = ClientQuotaEntity(described.entity)
                        guard quotas[entity] == nil else { continue }
                        quotas[entity] = described.values
                        for (key, text) in described.origins { origins[.quota(entity, key: key)] = Origins(text) }
                    }
                    return (quotas, origins)
                })
        }
    }

    /// The origins that a mirror of the cluster's registry has: the cluster, and those whose schemas it mirrors as they are.
    /// Empty for Apache Kafka before 2.8.
    public func registryOrigins(completion: @escaping (Result<Origins, ClientError>) -> Void) {
        var request = DescribeClusterRequest()
        request.asksForMirrors = true
        client.send(request) { result in
            if case .failure(let error) = result, error.code == .unsupportedVersion {
                return completion(.success(Origins(nil)))
            }
            completion(result.map { Origins($0.registryOrigins).adding($0.clusterId) })
        }
    }
}

extension ClusterMetadata {
    /// The leader of the first partition that has one.
    fileprivate func firstLeader(of topic: SourceTopic) -> Int32? {
        topics[topic.name]?.partitions.first { $0.leader != nil }?.leader
    }
}
