import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Asks the leaders that a decision would replace to drain, whether they are on this broker or on others. Otherwise:
///
/// 1. A leader acknowledges a record with `acks=1`, which its followers have not fetched yet.
/// 2. The decision is stored, and a follower leads.
/// 3. The former leader follows it, and truncates the record.
///
/// Nothing of a drain is stored. If this broker dies in the middle, the leaders end their drains by themselves.
final class LeaderDrains {
    /// How long a decision waits for successors to catch up.
    static let timeout = Interval.seconds(5)
    /// A leader that is silent for so long is replaced without a drain, if this broker finds it sick. Otherwise it is asked again: this
    /// broker may have stalled with it.
    static let responseTimeout = Interval.seconds(2)
    /// The most partitions in one request.
    static let batchSize = 20_000

    private enum Outcome {
        case drained, waiting, silent
    }

    /// Any shard of this broker; nil before the shards have started.
    var shard: ShardContacts?
    /// When the leaders were last asked, or have last responded.
    private(set) var activeAt = MonotonicTime.distantPast
    private(set) var hasEnded = false
    private let loop: EventLoop
    private let nodeID: NodeID
    private let health: LocalHealth
    private let connections: PeerConnections
    private let log = Logger(label: "controller")

    init(context: BrokerContext, loop: EventLoop) {
        self.loop = loop
        nodeID = context.nodeID
        health = context.status.health
        connections = PeerConnections(purpose: "drains", connectionsPerBroker: 4, context: context, loop: loop)
    }

    /// Stops waiting for brokers that are fenced.
    func update(_ image: ClusterImage) { connections.update(image) }

    func end() {
        hasEnded = true
        connections.end()
    }

    /// Asks each leader once.
    ///
    /// - Parameter completion: gets the hand-overs that need no further wait. It does not run in this call.
    func ask(for handOvers: [HandOver], in image: ClusterImage, completion: @escaping ([HandOver]) -> Void) {
        activeAt = loop.now
        let batches = LeaderDrains.batches(of: handOvers)
        var outstanding = batches.count
        var settled: [HandOver] = []
        for batch in batches {
            send(batch, in: image) { [self] outcome in
                activeAt = loop.now
                if outcome == .silent { warn(of: batch, because: "the leader does not respond to the request") }
                if outcome != .waiting { settled += batch }
                outstanding -= 1
                if outstanding == 0 { loop.perform { completion(settled) } }
            }
        }
    }

    /// Logs hand-overs that go ahead without a drain.
    func warn(of handOvers: [HandOver], because reason: String) {
        let leaders = Set(handOvers.map(\.leader)).sorted().map(\.description).joined(separator: ",")
        log.warning(
            "leaders hand over without having drained: their last records with acks=1 may be lost",
            metadata: ["brokers": "\(leaders)", "partitions": .init(handOvers.count), "reason": "\(reason)"])
    }

    /// Each batch has one leader, and is not empty.
    private static func batches(of handOvers: [HandOver]) -> [[HandOver]] {
        Dictionary(grouping: handOvers, by: \.leader).sorted { $0.key < $1.key }.flatMap { _, own in
            stride(from: 0, to: own.count, by: batchSize).map { Array(own[$0...].prefix(batchSize)) }
        }
    }

    private func send(_ batch: [HandOver], in image: ClusterImage, completion: @escaping (Outcome) -> Void) {
        let leader = batch[0].leader
        guard leader != nodeID else { return sendToShard(batch, completion: completion) }
        guard let connection = connections.connection(to: image.brokers[leader]) else { return completion(.silent) }
        let rows = batch.map { handOver in
            DrainLeaderRequest.DrainedPartition(
                topicId: handOver.partition.topicID, partitionIndex: handOver.partition.partition,
                leaderEpoch: handOver.leaderEpoch.rawValue, successor: handOver.successor.rawValue)
        }
        let deadline = loop.now + LeaderDrains.responseTimeout
        connection.send(DrainLeaderRequest(partitions: rows), deadline: deadline) { [self] result in
            if case .failure = result, loop.now >= deadline, !isAccused(leader) { return completion(.waiting) }
            guard case .success(let response) = result, response.errorCode == .none else { return completion(.silent) }
            completion(response.isDrained ? .drained : .waiting)
        }
    }

    private func isAccused(_ broker: NodeID) -> Bool {
        health.assessment.current?.accusations.contains { $0.brokerId == broker.rawValue } ?? false
    }

    private func sendToShard(_ batch: [HandOver], completion: @escaping (Outcome) -> Void) {
        guard let shard else { return completion(.silent) }
        var isDone = false
        let finish = { (outcome: Outcome) in
            guard !isDone else { return }
            isDone = true
            completion(outcome)
        }
        loop.schedule(after: LeaderDrains.responseTimeout) { finish(.waiting) }
        shard.drain(batch, loop.expect { (isDrained: Bool) in finish(isDrained ? .drained : .waiting) })
    }
}
