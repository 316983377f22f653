import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletRemoteStorage
import MartletRuntime
import MartletTransactionService

/// Asks the coordinators how the transactions end that are open in the log of a recovering leader. Otherwise:
///
/// 1. A transaction writes to two partitions, and one of them gets an unclean election.
/// 2. Its new leader aborts the transaction, because the marker may be lost.
/// 3. The producer commits, and only the other partition has its records.
///
/// A log has producer ids and no transactional ids, so all brokers with coordinators are asked.
final class TransactionOutcomes {
    private static let timeout = Interval.seconds(10)
    private static let unavailableCoordinators = RemoteError.other(
        "it waits for the coordinators of its open transactions. To abort these here, even if they are committed "
            + "elsewhere, run 'martlet remote skip-damage'")

    let connections: PeerConnections
    let coordinators: TransactionCoordinatorService
    private let view: ClusterView
    private let loop: EventLoop

    init(shard: ShardContext) {
        view = shard.view
        loop = shard.loop
        coordinators = shard.service(TransactionCoordinatorService.self)
        connections = PeerConnections(purpose: "recovery", context: view.context, loop: loop)
    }

    /// Finds the producers whose open transactions are committed. No other one can be committed afterwards.
    ///
    /// - Parameters:
    ///   - skipsDamage: whether an operator accepts that a transaction without a known outcome is aborted in this log alone.
    ///   - completion: otherwise gets a failure if a coordinator that may know one of the producers has not responded.
    func findCommitted(
        in hosted: HostedPartition, skipsDamage: Bool, completion: @escaping RemoteCompletion<Set<Int64>>
    ) {
        let image = view.image
        // The transactions of a restored topic are those of its point, and the coordinators have gone on since.
        if let restore = image.remote.restores[hosted.topicID], restore.phase != .finished {
            return completion(.success(restore.committedProducers))
        }
        // The producers of a mirrored topic, and those from before a restore, belong to another cluster.
        let open = hosted.isReadOnly ? [] : hosted.log.openTransactions.filter { $0.id >= image.remote.firstProducerID }
        guard !open.isEmpty, image.formatLevel.hasBackupPeerRequests || !image.isShared else {
            return completion(.success([]))
        }
        var request = ResolveTransactionsRequest()
        request.openTransactions = open.map { producer in
            ResolveTransactionsRequest.OpenTransaction(
                topic: hosted.id.topic, partition: hosted.id.partition, producerId: producer.id,
                producerEpoch: producer.epoch)
        }
        let partitions = image.topics[TopicName.transactionState]?.partitions ?? []
        let leaders = Set(partitions.map(\.leader)).sorted()
        let collector = ResultCollector<ResolveTransactionsResponse>(count: leaders.count) { all in
            let responses = all.filter { $0.errorCode == .none }
            let committed = Set(responses.flatMap(\.committedProducers))
            let decided = committed.union(responses.flatMap(\.abortedProducers))
            let searched = Set(responses.flatMap(\.searchedCoordinators))
            guard decided.count == open.count || searched.count == partitions.count || skipsDamage else {
                return completion(.failure(Self.unavailableCoordinators))
            }
            completion(.success(committed))
        }
        for (index, leader) in leaders.enumerated() {
            send(request, to: leader) { collector.put($0, at: index) }
        }
    }

    private func send(
        _ request: ResolveTransactionsRequest, to broker: NodeID,
        completion: @escaping (ResolveTransactionsResponse) -> Void
    ) {
        if broker == view.nodeID { return coordinators.resolve(request.openTransactions, completion: completion) }
        let unavailable = ResolveTransactionsResponse(errorCode: .coordinatorNotAvailable)
        guard let connection = connections.connection(to: view.image.brokers[broker]) else {
            return completion(unavailable)
        }
        connection.send(request, deadline: loop.now + Self.timeout) { completion((try? $0.get()) ?? unavailable) }
    }
}
