import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

extension BackupAdmin {
    package typealias RestoreProgress = RestoreTopicResponse.TopicRestoreProgress

    private static let progressTimeout = Interval.seconds(5)

    /// Has the controller plan or begin the restore of a topic.
    package func restoreTopic(
        _ request: RestoreTopicRequest, completion: @escaping AdminCompletion<RestoreTopicResponse>
    ) {
        sendOnce(request) { result in completion(result.flatMap { $0.result(for: request.topic) }) }
    }

    /// Adds up what the running brokers say of a restore. A step counts as done when all that respond say so.
    /// It fails if none knows the topic, or none responds.
    package func describeRestore(of topic: String, id: UUID, completion: @escaping AdminCompletion<RestoreProgress>) {
        let request = RestoreTopicRequest(action: TopicRestoreAction.describe.rawValue, topicId: id)
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            let collector = ResultCollector<Result<RestoreTopicResponse, ClientError>>(count: cluster.brokers.count) {
                results in
                let list = PartialList(results)
                let refusal = list.problems.first { !$0.isOfConnection }
                if list.items.isEmpty, let problem = refusal ?? list.problems.first {
                    return completion(.failure(problem))
                }
                completion(.success(Self.sum(of: list.items.compactMap(\.progress))))
            }
            for (index, broker) in cluster.brokers.keys.sorted().enumerated() {
                client.attempt(request, to: .node(broker), timeout: Self.progressTimeout) { result in
                    collector.put(result.flatMap { $0.result(for: topic) }, at: index)
                }
            }
        }
        client.describeCluster(topics: [], completion: found)
    }

    private static func sum(of reports: [RestoreProgress]) -> RestoreProgress {
        guard !reports.isEmpty else { return RestoreProgress() }
        return RestoreProgress(
            hasPositions: reports.allSatisfy(\.hasPositions), isServing: reports.allSatisfy(\.isServing),
            size: reports.map(\.size).max() ?? 0, downloadedSize: reports.reduce(0) { $0 &+ $1.downloadedSize },
            laggingReplicas: reports.map(\.laggingReplicas).max() ?? 0,
            problems: Set(reports.flatMap(\.problems)).sorted())
    }
}

extension RestoreTopicResponse {
    fileprivate func result(for topic: String) -> Result<RestoreTopicResponse, ClientError> {
        errorCode == .none
            ? .success(self) : .failure(ClientError(errorCode, errorMessage, doing: "restoring \(topic)"))
    }
}
