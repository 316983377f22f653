import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime
import MartletTransactionCoordinator

extension TransactionCoordinatorService {
    /// What the coordinators of one shard know of some producers.
    private struct ProducerSearch: Sendable {
        var coordinators: [Int32] = []
        var transactionalIDs: [Int64: Name] = [:]
    }

    /// Has this broker's coordinators decide the transactions that are open in a log whose end may be lost.
    ///
    /// - Parameter completion: gets the outcomes of the producers that they know, once those are stored.
    package func resolve(
        _ transactions: [ResolveTransactionsRequest.OpenTransaction],
        completion: @escaping (ResolveTransactionsResponse) -> Void
    ) {
        let producerIDs = Set(transactions.map(\.producerId))
        peers.callAll { service in
            service.search(for: producerIDs)
        } completion: { [self] searches in
            resolve(transactions, foundBy: searches, completion: completion)
        }
    }

    private func search(for producerIDs: Set<Int64>) -> ProducerSearch {
        var search = ProducerSearch()
        for (partition, coordinator) in host.coordinators.running {
            guard let transactions = coordinator.machine?.transactions else { continue }
            search.coordinators.append(partition)
            for (id, transaction) in transactions {
                for producerID in transaction.producerIDs where producerIDs.contains(producerID) {
                    search.transactionalIDs[producerID] = id
                }
            }
        }
        return search
    }

    private func resolve(
        _ transactions: [ResolveTransactionsRequest.OpenTransaction], foundBy searches: [ProducerSearch],
        completion: @escaping (ResolveTransactionsResponse) -> Void
    ) {
        var commands: [(producerID: Int64, command: TransactionCommand)] = []
        for open in transactions {
            guard let id = searches.compactMap({ $0.transactionalIDs[open.producerId] }).first else { continue }
            let partition = TopicPartition(topic: open.topic, partition: open.partition)
            let producer = ProducerIDAndEpoch(id: open.producerId, epoch: open.producerEpoch)
            commands.append((producer.id, TransactionCommand(id, .resolve(partition, producer))))
        }
        let errors = ResultCollector<ErrorCode>(count: commands.count) { errors in
            var response = ResolveTransactionsResponse()
            response.searchedCoordinators = searches.flatMap(\.coordinators).sorted()
            for (sent, error) in zip(commands, errors) {
                switch error {
                case .none: response.committedProducers.append(sent.producerID)
                case .producerFenced: response.abortedProducers.append(sent.producerID)
                default: response.errorCode = error
                }
            }
            completion(response)
        }
        for (index, sent) in commands.enumerated() {
            host.call(sent.command) { errors.put($0.error, at: index) }
        }
    }
}
