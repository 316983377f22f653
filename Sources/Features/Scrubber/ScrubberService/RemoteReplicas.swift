import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletRuntime

/// Asks other brokers about their replicas.
struct RemoteReplicas {
    private static let timeout = Interval.seconds(10)

    let connections: PeerConnections
    private let view: ClusterView
    private let loop: EventLoop

    init(shard: ShardContext) {
        view = shard.view
        loop = shard.loop
        connections = PeerConnections(purpose: "scrubber", context: shard.view.context, loop: shard.loop)
    }

    /// - Parameter completion: gets nil unless all brokers respond without an error.
    func send<Request: KafkaRequest>(
        _ request: Request, to brokers: [NodeID], completion: @escaping ([Request.Response]?) -> Void
    ) where Request.Response: Outcome {
        let collector = ResultCollector<Request.Response?>(count: brokers.count) { results in
            let responses = results.compactMap(\.self).filter { $0.errorCode == .none }
            completion(responses.count == brokers.count ? responses : nil)
        }
        for (index, broker) in brokers.enumerated() {
            guard let connection = connections.connection(to: view.image.brokers[broker]) else {
                collector.put(nil, at: index)
                continue
            }
            connection.send(request, deadline: loop.now + Self.timeout) { collector.put(try? $0.get(), at: index) }
        }
    }
}

extension CompareReplicasRequest {
    /// Asks for what `LocalReplicas.read` returns.
    init(reading offsets: Range<Int64>, of key: TopicIDPartition, committedIn epoch: LeaderEpoch?) {
        self.init(
            topicId: key.topicID, partition: key.partition, readsDisk: true, leaderEpoch: epoch?.rawValue ?? -1,
            startOffset: offsets.lowerBound, endOffset: offsets.upperBound)
    }

    init(exchanging digest: LogDigest, of key: TopicIDPartition) {
        self.init(
            topicId: key.topicID, partition: key.partition, startOffset: digest.offsets.lowerBound,
            endOffset: digest.offsets.upperBound, digest: digest.encoded)
    }

    var logDigest: LogDigest? { LogDigest(startOffset: startOffset, endOffset: endOffset, encoded: digest) }
}

extension CompareReplicasResponse {
    init(logDigest: LogDigest) {
        self.init(
            startOffset: logDigest.offsets.lowerBound, endOffset: logDigest.offsets.upperBound,
            digest: logDigest.encoded)
    }

    var logDigest: LogDigest? { LogDigest(startOffset: startOffset, endOffset: endOffset, encoded: digest) }
}
