import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// Has every broker scrub its replicas now, and waits until the comparisons and the repairs have ended. The bucket
/// comes afterwards, because it is repaired from the replicas.
package final class ClusterVerification {
    private static let pollInterval = Interval.milliseconds(50)

    private let client: Client
    private let request: ManageScrubberRequest
    private let readsBucket: Bool
    private let onProgress: (VerificationReport) -> Void
    private var report = VerificationReport()

    /// - Parameters:
    ///   - topics: empty for all.
    ///   - bytesPerSecond: the limit of each broker; nil for none.
    ///   - readsBucket: whether the bucket's records are downloaded. Otherwise only its listing is compared.
    ///   - id: must be new, and not zero.
    package init(
        client: Client, topics: [String], bytesPerSecond: Int64?, readsBucket: Bool, id: UUID,
        onProgress: @escaping (VerificationReport) -> Void
    ) {
        self.client = client
        self.readsBucket = readsBucket
        self.onProgress = onProgress
        request = ManageScrubberRequest(verificationId: id, topics: topics, bytesPerSecond: bytesPerSecond ?? 0)
    }

    /// It fails if a topic does not exist, or if the brokers cannot be listed. All else is in the report.
    package func start(completion: @escaping AdminCompletion<VerificationReport>) {
        let found = orFail(completion) { [self] (cluster: ClusterMetadata) in
            if let name = request.topics.first(where: { cluster.topics[$0] == nil }) {
                let code = cluster.topicErrors[name] ?? .unknownTopicOrPartition
                return completion(.failure(ClientError(code, doing: "verifying topic \(name)")))
            }
            let holders = Set(request.topics.flatMap { cluster.topics[$0]?.partitions ?? [] }.flatMap(\.replicas))
            let listed = orFail(completion) { [self] (all: [RegisteredBroker]) in
                let brokers = all.filter { request.topics.isEmpty || holders.contains($0.id) }
                for broker in brokers where broker.isFenced { report.addFailure(of: broker.id, reason: "it is down") }
                poll(brokers.filter { !$0.isFenced }.map(\.id), wereIdle: false) { [self] in
                    verifyBucket(completion: completion)
                }
            }
            client.admin.cluster.describeBrokers(completion: listed)
        }
        client.describeCluster(topics: request.topics, completion: found)
    }

    private func verifyBucket(completion: @escaping AdminCompletion<VerificationReport>) {
        client.admin.backup.verifyBucket(topics: request.topics, readsRecords: readsBucket) { [self] result in
            switch result {
            case .success(nil): break
            case .success(let status?): report.addBucket(status, wasRead: readsBucket)
            case .failure(let error): report.addFailureOfBucket(reason: "\(error)")
            }
            completion(.success(report))
        }
    }

    /// All brokers have to be idle twice in a row. The last one to finish may have shown a difference to another, which had
    /// responded already.
    private func poll(_ brokers: [Int32], wereIdle: Bool, completion: @escaping () -> Void) {
        ScrubberAdmin(client: client).send(request, to: brokers) { [self] results in
            for case (let broker, .failure(let error)) in zip(brokers, results) {
                report.addFailure(of: broker, reason: "\(error)")
            }
            let statuses = PartialList(results).items
            report.update(statuses)
            let areIdle = statuses.allSatisfy { !$0.response.isRunning }
            if areIdle, wereIdle { return completion() }
            onProgress(report)
            _ = client.loop.schedule(after: areIdle ? .zero : Self.pollInterval) { [self] in
                poll(statuses.map(\.broker), wereIdle: areIdle, completion: completion)
            }
        }
    }
}
