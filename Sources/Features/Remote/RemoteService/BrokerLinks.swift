import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRemoteStorage
import MartletRuntime

/// Sends the steps of a round to the brokers: to this one by a message, and to the others by the request BackupRound.
final class BrokerLinks: RoundParticipants {
    private let context: BrokerContext
    private let shards: ShardChannel
    private let sockets: SocketClientLoop
    /// Each with the epoch of the registration whose address it has.
    private var connections: [NodeID: (epoch: BrokerEpoch, connection: BrokerConnection)] = [:]

    init(context: BrokerContext, shards: ShardChannel, loop: EventLoop) {
        self.context = context
        self.shards = shards
        sockets = SocketClientLoop(loop, context: context)
    }

    func send(
        _ step: RoundStep, of round: RoundID, to broker: BrokerImage, timeLimitMs: Int64, timeoutMs: Int64,
        completion: @escaping (StepResponse) -> Void
    ) {
        guard broker.id != context.nodeID else {
            return shards.call(
                0, { $0.serve(step, of: round, timeLimitMs: timeLimitMs, completion: $1) }, completion: completion)
        }
        guard let connection = connection(to: broker) else {
            return completion(StepResponse(problem: "it has no listener for other brokers"))
        }
        let request = BackupRoundRequest(
            step: step.rawValue, store: Int64(bitPattern: round.store.rawValue), round: round.number,
            timeLimitMs: Int32(clamping: timeLimitMs))
        connection.send(request, deadline: sockets.now + .milliseconds(timeoutMs)) { result in
            switch result {
            case .success(let response): completion(StepResponse(response))
            case .failure(let error): completion(StepResponse(problem: "a request to it has failed: \(error)"))
            }
        }
    }

    /// Gives up the requests to brokers that were fenced. A round would otherwise wait minutes for their uploads.
    func closeConnections(toBrokersFencedIn image: ClusterImage) {
        for (id, link) in connections.sorted(by: { $0.key < $1.key }) {
            if let broker = image.brokers[id],
                broker.epoch < link.epoch || broker.epoch == link.epoch && !broker.isFenced
            {
                continue
            }
            connections[id] = nil
            link.connection.shut()
        }
    }

    private func connection(to broker: BrokerImage) -> BrokerConnection? {
        if let known = connections[broker.id], known.epoch == broker.epoch { return known.connection }
        guard let address = InterBrokerListeners(context.configuration).address(of: broker) else { return nil }
        let connection = BrokerConnection(
            endpoint: address, loop: sockets, configuration: .init(clientId: "broker-\(context.nodeID)-backup"), seed: 0
        )
        connections.updateValue((broker.epoch, connection), forKey: broker.id)?.connection.shut()
        return connection
    }
}

extension StepResponse {
    fileprivate init(_ response: BackupRoundResponse) {
        let cuts = response.cuts.filter { $0.startOffset >= 0 && $0.startOffset <= $0.endOffset }
        self.init(
            problem: response.errorCode == .none ? nil : response.errorMessage ?? "\(response.errorCode)",
            cuts: cuts.map { cut in
                let key = PartitionKey(topicID: cut.topicId, partition: cut.partition)
                return ReportedCut(
                    partition: LedPartition(key: key, leaderEpoch: LeaderEpoch(cut.leaderEpoch)),
                    offsets: cut.startOffset..<cut.endOffset)
            }, oldestRewriteRound: response.oldestRewriteRound < 0 ? nil : response.oldestRewriteRound)
        let texts = Dictionary(response.retentionDefaults.map { ($0.name, $0.value) }) { first, _ in first }
        if !texts.isEmpty { retentionDefaults = RetentionDefaults(texts: texts) }
    }
}
