import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletMetadata
import MartletRuntime

/// Polls all brokers and members of etcd. Callers share a poll, but only one that begins after their call.
final class ClusterPoller {
    private static let responseTimeout = Interval.seconds(2)
    /// Between two polls, since `/health/in-sync` causes them without a login.
    private static let pause = Interval.milliseconds(100)

    let connections: PeerConnections
    private let view: ClusterView
    private let loop: EventLoop
    private let controllerChannel: ControllerChannel
    /// The callers of the next poll. Each holds a request of a connection.
    private var waiting: [(ClusterPoll) -> Void] = []
    private var isBusy = false

    init(_ shard: ShardContext) {
        view = shard.view
        loop = shard.loop
        controllerChannel = shard.controllerChannel
        connections = PeerConnections(purpose: "checks", context: shard.view.context, loop: shard.loop)
    }

    func poll(completion: @escaping (ClusterPoll) -> Void) {
        waiting.append(completion)
        if !isBusy { beginNext() }
    }

    private func beginNext() {
        let callers = waiting
        waiting = []
        isBusy = !callers.isEmpty
        guard isBusy else { return }
        controllerChannel.survey { [self] survey in
            pollPeers { [self] peers in
                let poll = ClusterPoll(view, peers: peers, survey: survey)
                for caller in callers { caller(poll) }
                loop.schedule(after: Self.pause, beginNext)
            }
        }
    }

    /// Earlier versions of Martlet respond to DescribeQuorum too, so the first broker of an upgrade can check the others.
    private func pollPeers(completion: @escaping ([NodeID: PolledBroker]) -> Void) {
        let ids = view.image.brokers.keys.filter { $0 != view.nodeID }.sorted()
        let responses = ResultCollector<PolledBroker?>(count: ids.count) { responses in
            let byID: [NodeID: PolledBroker?] = Dictionary(uniqueKeysWithValues: zip(ids, responses))
            completion(byID.compactMapValues { $0 })
        }
        let request = DescribeQuorumRequest(
            topics: [.init(topicName: TopicName.clusterMetadata, partitions: [.init()])], asksForHealth: true,
            asksForSetup: true)
        for (index, id) in ids.enumerated() {
            guard let connection = connections.connection(to: view.image.brokers[id]) else {
                responses.put(nil, at: index)
                continue
            }
            connection.send(request, deadline: loop.now + Self.responseTimeout) { result in
                responses.put((try? result.get()).flatMap { PolledBroker($0) }, at: index)
            }
        }
    }
}
