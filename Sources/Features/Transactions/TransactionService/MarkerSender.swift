import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletTransactionCoordinator

/// Sends the markers of prepared transactions to the leaders of their partitions, and retries until each is committed
/// or its topic is gone. This is the second phase of a commit or an abort (KIP-98).
///
/// Its progress is not stored, because the outcome is:
///
/// 1. The coordinator stores PrepareCommit, and the producer is told that the transaction has committed.
/// 2. One of two partitions gets its marker. Then the coordinator crashes or is replaced.
/// 3. The next coordinator loads PrepareCommit, and sends both markers. The repeated one ends nothing, since the
///    producer's next transaction cannot begin until all markers are committed.
final class MarkerSender {
    /// The markers of one transaction.
    private final class Delivery {
        let id: Name
        let transaction: Transaction
        let coordinator: LocalCoordinator<TransactionMachine>
        let decisionOffset: Int64
        /// The number of partitions without a committed marker. Each is either being sent, or in `failed`.
        var missing = 0
        var failed: [TopicPartition] = []
        var retries: Int64 = 0

        init(id: Name, transaction: Transaction, coordinator: LocalCoordinator<TransactionMachine>) {
            self.id = id
            self.transaction = transaction
            self.coordinator = coordinator
            decisionOffset = coordinator.hosted.replica.highWatermark
        }

        var order: MarkerOrder {
            let marker = TransactionMarker(
                producer: transaction.producer, isCommit: transaction.state == .prepareCommit,
                coordinatorEpoch: coordinator.hosted.replica.leaderEpoch.rawValue)
            return MarkerOrder(marker: marker, version: transaction.version)
        }
    }

    /// The number of retries without a warning, about ten seconds in all. The backoff grows by 10 ms with each of them.
    private static let quietRetries: Int64 = 45

    let links: BatchingLinks<WriteTxnMarkersRequest>
    private let markers: MarkerWriter
    private let topics: TopicTable
    private let writer: PartitionWriter
    private let log = Logger(label: "transaction")
    private var warnings = LogLimiter(interval: .seconds(10))

    init(view: ClusterView, markers: MarkerWriter, topics: TopicTable, writer: PartitionWriter) {
        self.markers = markers
        self.topics = topics
        self.writer = writer
        links = BatchingLinks(view: view, writer: writer, purpose: "transactions")
    }

    /// Sends all markers of a transaction. The coordinator then gets `markersWritten`, never before this call returns.
    func sendMarkers(of transaction: Transaction, id: Name, from coordinator: LocalCoordinator<TransactionMachine>) {
        let delivery = Delivery(id: id, transaction: transaction, coordinator: coordinator)
        let partitions = transaction.partitions.all
        delivery.missing = partitions.count
        writer.beforeWrites { [self] in
            if partitions.isEmpty {
                finish(delivery)
            } else {
                send(delivery, to: partitions)
            }
        }
    }

    private func send(_ delivery: Delivery, to partitions: [TopicPartition]) {
        guard delivery.coordinator.isRunning else { return }
        var byRemoteLeader: [NodeID: [TopicPartition]] = [:]
        for partition in partitions {
            switch topics[partition.topic]?.route(partition.partition)?.leader {
            case nil:
                // The topic was deleted, and needs no marker.
                countCompletedPartition(of: delivery)
            case topics.nodeID:
                markers.write(delivery.order, to: partition) { [self] error in
                    handleResponse(error, from: partition, for: delivery)
                }
            case let leader?:
                byRemoteLeader[leader, default: []].append(partition)
            }
        }
        for (leader, partitions) in byRemoteLeader.sorted(by: { $0.key < $1.key }) {
            let row = requestRow(for: delivery, partitions: PartitionSet(partitions))
            links.send(row, weight: partitions.count, to: leader) { [self] result in
                let errors = result?.errors ?? [:]
                for partition in partitions {
                    handleResponse(errors[partition] ?? .leaderNotAvailable, from: partition, for: delivery)
                }
            }
        }
    }

    private func requestRow(
        for delivery: Delivery, partitions: PartitionSet
    ) -> WriteTxnMarkersRequest.WritableTxnMarker {
        let marker = delivery.order.marker
        let topicRows = partitions.topics.map { topic in
            let entry = topics[topic.name.text]
            let leaderEpochs = topic.partitions.map { index in entry?.route(index)?.leaderEpoch.rawValue ?? -1 }
            return WriteTxnMarkersRequest.WritableTxnMarkerTopic(
                name: topic.name.text, partitionIndexes: topic.partitions, leaderEpochs: leaderEpochs)
        }
        return WriteTxnMarkersRequest.WritableTxnMarker(
            producerId: marker.producer.id, producerEpoch: marker.producer.epoch, transactionResult: marker.isCommit,
            topics: topicRows, coordinatorEpoch: marker.coordinatorEpoch,
            transactionVersion: Int8(delivery.transaction.version.rawValue), decisionOffset: delivery.decisionOffset)
    }

    private func handleResponse(_ error: ErrorCode, from partition: TopicPartition, for delivery: Delivery) {
        guard delivery.coordinator.isRunning else { return }
        switch error {
        case .none:
            countCompletedPartition(of: delivery)
        case .invalidProducerEpoch:
            // A partition that knows a later epoch will never take the marker.
            let message = "a marker was left out: its partition has a later epoch"
            warn(message, about: delivery, partition: partition, error: error)
            countCompletedPartition(of: delivery)
        default:
            scheduleRetry(of: partition, for: delivery, after: error)
        }
    }

    private func countCompletedPartition(of delivery: Delivery) {
        delivery.missing -= 1
        if delivery.missing == 0 { finish(delivery) }
    }

    private func scheduleRetry(of partition: TopicPartition, for delivery: Delivery, after error: ErrorCode) {
        // The first failure starts a timer, and those that follow before it fires share its retry.
        let isScheduled = !delivery.failed.isEmpty
        delivery.failed.append(partition)
        if isScheduled { return }
        if delivery.retries < Self.quietRetries {
            delivery.retries += 1
        } else {
            let message = "a transaction cannot end: its marker is sent again until it is written"
            warn(message, about: delivery, partition: partition, error: error)
        }
        writer.loop.schedule(after: .milliseconds(10 * delivery.retries)) { [self] in
            let failed = exchange(&delivery.failed, with: [])
            send(delivery, to: failed)
        }
    }

    private func finish(_ delivery: Delivery) {
        delivery.coordinator.send(TransactionCommand(delivery.id, .markersWritten))
    }

    private func warn(_ message: String, about delivery: Delivery, partition: TopicPartition, error: ErrorCode) {
        guard let suppressed = warnings.admit(at: writer.loop.now) else { return }
        log.warning(
            message,
            metadata: [
                "id": "\(delivery.id.shortened)", "partition": "\(partition)", "error": "\(error)",
                "suppressed": .init(suppressed),
            ])
    }
}

extension WriteTxnMarkersRequest: BatchedRequest {
    package init(_ rows: [WritableTxnMarker]) {
        self.init(markers: rows)
    }

    package static func rowResponses(in response: Response) -> [Response.WritableTxnMarkerResult] { response.markers }
}

extension WriteTxnMarkersResponse.WritableTxnMarkerResult {
    fileprivate var errors: [TopicPartition: ErrorCode] {
        var errors: [TopicPartition: ErrorCode] = [:]
        for topic in topics {
            for row in topic.partitions {
                let partition = TopicPartition(topic: topic.name, partition: row.partitionIndex)
                if errors[partition] == nil { errors[partition] = row.errorCode }
            }
        }
        return errors
    }
}
