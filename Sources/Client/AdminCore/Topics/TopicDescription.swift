import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletTextFormats

/// A topic with its partitions and settings.
package struct TopicDescription {
    package let topic: ClusterMetadata.Topic
    /// The settings that are set for the topic itself.
    package fileprivate(set) var settings: [DescribedSetting] = []
    /// Sizes, offsets and rates; nil if no broker has reported them.
    package fileprivate(set) var summary: TopicSummary?
    /// Why the settings are missing.
    package fileprivate(set) var settingsError: ClientError?
    /// The brokers that each partition without a leader waits for.
    package fileprivate(set) var awaitedBrokers: [TopicPartition: [Int32]] = [:]
}

extension TopicAdmin {
    /// The number of topics whose settings are requested at a time. A broker returns about forty settings for each.
    private static let topicsPerRequest = 200

    /// Describes the named topics in that order, or with nil all, sorted by name.
    package func describe(
        _ names: [String]?, withAwaitedBrokers: Bool,
        completion: @escaping AdminCompletion<[Result<TopicDescription, ClientError>]>
    ) {
        var summaries: [TopicSummary] = []
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            let existing = cluster.topics.keys.sorted()
            addSettings(of: existing[...], to: cluster.topics.mapValues { TopicDescription(topic: $0) }) { described in
                awaitedBrokers(of: withAwaitedBrokers ? cluster.offlineTopics : []) { awaited in
                    var described = described
                    for summary in summaries { described[summary.name]?.summary = summary }
                    for (partition, brokers) in awaited {
                        described[partition.topic]?.awaitedBrokers[partition] = brokers
                    }
                    let results = (names ?? existing).map { name -> Result<TopicDescription, ClientError> in
                        if let topic = described[name] { return .success(topic) }
                        return .failure(
                            ClientError(
                                cluster.topicErrors[name] ?? .unknownServerError, doing: "describing topic \(name)"))
                    }
                    completion(.success(results))
                }
            }
        }
        let listed = orFail(completion) { (list: PartialList<TopicSummary>) in
            summaries = list.items
            client.describeCluster(topics: names, completion: found)
        }
        list(names, withPartitions: true, completion: listed)
    }

    /// Reads min.insync.replicas of topics. Those whose settings cannot be read are left out.
    package func minimumInSyncReplicas(of topics: [String], completion: @escaping ([String: Int]) -> Void) {
        guard !topics.isEmpty else { return completion([:]) }
        client.admin.settings.describe(of: topics.map(SettingsOwner.topic), names: ["min.insync.replicas"]) { results in
            var minimums: [String: Int] = [:]
            for (topic, result) in zip(topics, results) {
                if case .success(let settings) = result, let text = settings.first?.value {
                    minimums[topic] = Int(text)
                }
            }
            completion(minimums)
        }
    }

    private func addSettings(
        of topics: ArraySlice<String>, to known: [String: TopicDescription],
        completion: @escaping ([String: TopicDescription]) -> Void
    ) {
        let some = topics.prefix(TopicAdmin.topicsPerRequest)
        if some.isEmpty { return completion(known) }
        client.admin.settings.describe(of: some.map(SettingsOwner.topic)) { results in
            var found = known
            for (name, result) in zip(some, results) {
                switch result {
                case .success(let settings): found[name]?.settings = settings.filter { $0.isOwn(of: .topic(name)) }
                case .failure(let error): found[name]?.settingsError = error
                }
            }
            addSettings(of: topics.dropFirst(some.count), to: found, completion: completion)
        }
    }
}

extension TopicDescription: JSONRepresentable {
    package var json: JSON {
        func list(_ ids: [Int32]) -> JSON { .array(ids.map { .integer($0) }) }
        let partitions = topic.partitions.map {
            let extent = summary?.partitions[$0.index]
            let awaited = awaitedBrokers[TopicPartition(topic: topic.name, partition: $0.index)]
            return JSON(members: [
                "partition": .integer($0.index), "leader": .nullable($0.leader),
                "leaderEpoch": .integer($0.leaderEpoch),
                "replicas": list($0.replicas), "inSync": list($0.inSyncReplicas),
                "startOffset": .nullable(extent?.start), "endOffset": .nullable(extent?.end),
                "records": .nullable(extent?.records), "size": .nullable(extent?.size),
                "remoteSize": extent?.remoteSize.map { .integer($0) },
                "localStartOffset": extent?.localStart.map { .integer($0) }, "awaitedBrokers": awaited.map(list),
            ])
        }
        return JSON(members: [
            "topic": .string(topic.name), "id": .string("\(topic.id)"), "internal": .bool(topic.isInternal),
            "config": .object(settings.map { JSON.Member($0.name, .nullable($0.value)) }),
            "partitions": .array(partitions), "size": .nullable(summary?.size), "records": .nullable(summary?.records),
            "remoteSize": summary?.remoteSize.map { .integer($0) },
            "restorePointAgeMs": summary?.restorePointAgeMs.map { .integer($0) },
        ]).merging(.rates(summary?.rates))
    }
}
