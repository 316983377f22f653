import BrokerCore
import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import MartletLogging
import Partitions
import Replication
import Runtime
import TransactionCoordinator

/// Sends the markers of prepared transactions to the leaders of their partitions, again and again until each is committed
/// or its topic is gone. It stops when the coordinator ends: the next one sends all markers anew.
final class MarkerSender {
    /// The markers of one transaction.
    private final class Delivery {
        let id: Name
        let transaction: Transaction
        let coordinator: LocalCoordinator<TransactionMachine>
        let decisionOffset: Int64
        /// Partitions without a committed marker. Each is either being sent, or in `failed`.
        var missing = 0
        var failed: [TopicPartition] = []
        var retries: Int64 = 0

        init(_ id: Name, _ transaction: Transaction, _ coordinator: LocalCoordinator<TransactionMachine>) {
            (self.id, self.transaction, self.coordinator) = (id, transaction, coordinator)
            decisionOffset = coordinator.hosted.replica.highWatermark
        }

        var order: MarkerOrder {
            let marker = TransactionMarker(
                producer: transaction.producer, isCommit: transaction.state == .prepareCommit,
                coordinatorEpoch: coordinator.hosted.replica.leaderEpoch.rawValue)
            return MarkerOrder(marker: marker, version: transaction.version)
        }
    }

    /// The wait grows by 10 ms with each retry, up to this many. By then some ten seconds have passed.
    private static let quietRetries: Int64 = 45

    let links: BatchingLinks<WriteTxnMarkersRequest>
    private let markers: MarkerWriter
    private let topics: TopicTable
    private let writer: PartitionWriter
    private let log = Logger(label: "transaction")
    private var warnings = LogLimiter(interval: 10_000)

    init(_ view: ClusterView, _ markers: MarkerWriter, _ topics: TopicTable, _ writer: PartitionWriter) {
        (self.markers, self.topics, self.writer) = (markers, topics, writer)
        links = BatchingLinks(view, writer, purpose: "transactions")
    }

    /// Sends `markersWritten` to the coordinator, never before this call has returned.
    func send(_ id: Name, _ transaction: Transaction, _ coordinator: LocalCoordinator<TransactionMachine>) {
        let (delivery, partitions) = (Delivery(id, transaction, coordinator), transaction.partitions.all)
        delivery.missing = partitions.count
        writer.beforeWrites { [self] in
            if partitions.isEmpty { finish(delivery) } else { send(delivery, to: partitions) }
        }
    }

    private func send(_ delivery: Delivery, to partitions: [TopicPartition]) {
        guard delivery.coordinator.isRunning else { return }
        var elsewhere: [NodeID: [TopicPartition]] = [:]
        for partition in partitions {
            switch topics[partition.topic]?.route(partition.partition)?.leader {
            case nil: handleResponse(delivery, partition, .none)
            case topics.nodeID:
                markers.write(delivery.order, to: partition) { [self] in handleResponse(delivery, partition, $0) }
            case let leader?: elsewhere[leader, default: []].append(partition)
            }
        }
        for (leader, partitions) in elsewhere.sorted(by: { $0.key < $1.key }) {
            links.send(row(delivery, PartitionSet(partitions)), weight: partitions.count, to: leader) {
                [self] result in
                let errors = result?.errors ?? [:]
                for partition in partitions {
                    handleResponse(delivery, partition, errors[partition] ?? .leaderNotAvailable)
                }
            }
        }
    }

    private func row(_ delivery: Delivery, _ partitions: PartitionSet) -> WriteTxnMarkersRequest.WritableTxnMarker {
        let marker = delivery.order.marker
        var row = WriteTxnMarkersRequest.WritableTxnMarker()
        (row.producerId, row.producerEpoch) = (marker.producer.id, marker.producer.epoch)
        (row.transactionResult, row.coordinatorEpoch) = (marker.isCommit, marker.coordinatorEpoch)
        (row.transactionVersion, row.decisionOffset) = (
            Int8(delivery.transaction.version.rawValue), delivery.decisionOffset
        )
        row.topics = partitions.topics.map { topic in
            var row = WriteTxnMarkersRequest.WritableTxnMarkerTopic()
            (row.name, row.partitionIndexes) = (topic.name.text, topic.partitions)
            let entry = topics[topic.name.text]
            row.leaderEpochs = topic.partitions.map { entry?.route($0)?.leaderEpoch.rawValue ?? -1 }
            return row
        }
        return row
    }

    private func handleResponse(_ delivery: Delivery, _ partition: TopicPartition, _ error: ErrorCode) {
        guard delivery.coordinator.isRunning else { return }
        if error == .none || error == .invalidProducerEpoch {
            // A partition that knows a later epoch will never take the marker.
            if error != .none {
                warn("a marker was left out: its partition has a later epoch", delivery, partition, error)
            }
            delivery.missing -= 1
            if delivery.missing == 0 { finish(delivery) }
            return
        }
        delivery.failed.append(partition)
        guard delivery.failed.count == 1 else { return }
        if delivery.retries < MarkerSender.quietRetries {
            delivery.retries += 1
        } else {
            warn("a transaction cannot end: its marker is sent again until it is written", delivery, partition, error)
        }
        writer.loop.schedule(after: .milliseconds(10 * delivery.retries)) { [self] in
            send(delivery, to: exchange(&delivery.failed, with: []))
        }
    }

    private func finish(_ delivery: Delivery) {
        delivery.coordinator.send(TransactionCommand(delivery.id, .markersWritten))
    }

    private func warn(_ message: String, _ delivery: Delivery, _ partition: TopicPartition, _ error: ErrorCode) {
        guard let suppressed = warnings.admit(at: writer.loop.nowMs) else { return }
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
        self.init()
        markers = rows
    }

    package static func rowResponses(in response: Response) -> [Response.WritableTxnMarkerResult] { response.markers }
}

extension WriteTxnMarkersResponse.WritableTxnMarkerResult {
    fileprivate var errors: [TopicPartition: ErrorCode] {
        let rows = topics.flatMap { topic in
            topic.partitions.map {
                (TopicPartition(topic: topic.name, partition: $0.partitionIndex), $0.errorCode)
            }
        }
        return Dictionary(rows) { first, _ in first }
    }
}
