import KafkaClientCore
import KafkaMessages
import Runtime

/// Sizes, rates and connections, which only Martlet's brokers report. With other brokers the calls fail with `unsupportedVersion`.
package struct UsageAdmin {
    package let client: Client

    /// The open connections of all brokers; without the right to describe the cluster, the user's own.
    ///
    /// - Parameter topic: only those that write or read it.
    package func clients(
        of topic: String? = nil, withInternal: Bool = false,
        completion: @escaping AdminCompletion<PartialList<ClientSummary>>
    ) {
        var request = DescribeUsageRequest()
        (request.topics, request.includeClients) = ([], true)
        let described = orFail(completion) { (usages: PartialList<BrokerUsage>) in
            let clients = usages.items.flatMap { broker, usage in
                usage.clients.map { ClientSummary(broker: broker, connection: $0) }
            }.filter { (withInternal || !$0.isInternal) && topic.map($0.uses) != false }
            completion(.success(PartialList(items: clients, problems: usages.problems)))
        }
        describe(request, completion: described)
    }

    /// The brokers with their rates and disks, and the sums of all topics.
    package func overview(completion: @escaping AdminCompletion<ClusterOverview>) {
        var request = DescribeUsageRequest()
        (request.topics, request.includeBroker) = (nil, true)
        let found = orFail(completion) { (brokers: [RegisteredBroker]) in
            describe(request) { completion($0.map { ClusterOverview(brokers, $0) }) }
        }
        client.admin.cluster.describeBrokers(completion: found)
    }

    /// Asks all brokers at once. It fails only if none responds, or one lacks the API.
    func describe(_ request: DescribeUsageRequest, completion: @escaping AdminCompletion<PartialList<BrokerUsage>>) {
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            let results = ResultCollector<Result<BrokerUsage, ClientError>>(count: cluster.brokers.count) {
                let list = PartialList($0)
                let error = list.problems.first { list.items.isEmpty || $0.code == .unsupportedVersion }
                completion(error.map(Result.failure) ?? .success(list))
            }
            for (place, broker) in cluster.brokers.keys.sorted().enumerated() {
                client.attempt(request, to: .node(broker), timeout: .seconds(5)) {
                    results.put($0.map { (broker, $0) }, at: place)
                }
            }
        }
        client.describeCluster(topics: [], completion: found)
    }
}
