import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Sends the heartbeats of a member of a share group. Locks do not depend on membership, so nothing is given up when it ends.
final class ShareGroupMember {
    let group: String
    let id: String
    private(set) var assigned: [TopicIDPartition] = []
    private let client: Client
    private let topics: [String]
    private var epoch: Int32 = 0
    private var backoff: Backoff
    private var onChange: ((ClientError?) -> Void)?

    init(client: Client, group: String, topics: [String]) {
        self.client = client
        self.group = group
        self.topics = topics
        backoff = client.configuration.backoff
        id = "\(UUID.random(using: &client.generator))"
    }

    /// - Parameter onChange: is called after each heartbeat; with an error if that is final.
    func start(_ onChange: @escaping (ClientError?) -> Void) {
        self.onChange = onChange
        beat(after: .zero)
    }

    func leave(completion: @escaping () -> Void) {
        epoch = -1
        onChange = nil
        send { _ in completion() }
    }

    private func send(_ completion: @escaping (Result<ShareGroupHeartbeatResponse, ClientError>) -> Void) {
        let request = ShareGroupHeartbeatRequest(
            groupId: group, memberId: id, memberEpoch: epoch, subscribedTopicNames: topics)
        client.callCoordinator(of: .group(group), request, timeout: .seconds(10), purpose: .group) { [group] in
            completion(
                $0.flatMap {
                    $0.errorCode == .none
                        ? .success($0)
                        : .failure(ClientError($0.errorCode, $0.errorMessage, doing: "reading in share group \(group)"))
                })
        }
    }

    private func beat(after wait: Interval) {
        _ = client.loop.schedule(after: wait) { [weak self] in
            if self?.onChange != nil { self?.send { self?.handle($0) } }
        }
    }

    private func handle(_ result: Result<ShareGroupHeartbeatResponse, ClientError>) {
        guard let onChange else { return }
        switch result {
        case .success(let response):
            epoch = max(response.memberEpoch, 0)
            assigned =
                response.assignment?.topicPartitions.flatMap { topic in
                    topic.partitions.map { TopicIDPartition(topicID: topic.topicId, partition: $0) }
                } ?? assigned
            backoff.reset()
            // The coordinator hands out partitions only in responses, so a member without any asks more often.
            beat(
                after: .milliseconds(Int64(min(max(response.heartbeatIntervalMs, 10), assigned.isEmpty ? 500 : 60_000)))
            )
            onChange(nil)
        case .failure(let error):
            let isRemoved =
                epoch > 0
                && [.broker(.unknownMemberId), .broker(.fencedMemberEpoch), .broker(.groupIdNotFound)].contains(
                    error.code)
            guard isRemoved || error.isRetriable else { return onChange(error) }
            if isRemoved { epoch = 0 } else { client.forgetCoordinator(of: .group(group)) }
            beat(after: backoff.next(using: &client.generator))
        }
    }
}
