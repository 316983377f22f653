import MartletKafkaConnections
import MartletNetworking

/// A producer's batches for one partition.
final class ProducerPartition {
    private(set) var open: OpenBatch?
    var queue: PartitionQueue
    var backoff: Backoff
    /// Why nothing could be written since the last batch that was.
    var lastError: ClientError?
    private let packing: BatchPacking
    private let batchLimit: Int
    /// The next batch is probably as large.
    private var lastBatchSize = 0

    init(_ configuration: ProducerConfiguration, _ packing: BatchPacking, backoff: Backoff) {
        queue = PartitionQueue(
            maximumInFlight: configuration.maximumInFlight, isIdempotent: configuration.isIdempotent,
            isTransactional: packing.isTransactional)
        batchLimit = min(configuration.batchSize, configuration.maximumRequestSize - 512)
        self.packing = packing
        self.backoff = backoff
    }

    var hasUnsent: Bool { open != nil || queue.hasWaiting }

    /// - Returns: false if there is no open batch with space for the record.
    func append(_ record: BorrowedRecord, _ entry: BatchedRecord) -> Bool {
        guard let open, open.size + record.sizeEstimate <= batchLimit else { return false }
        open.append(record, entry)
        return true
    }

    func beginBatch(with record: BorrowedRecord, _ entry: BatchedRecord, at now: MonotonicTime) {
        seal()
        let batch = OpenBatch(openedAt: now, packing, capacity: min(512 + lastBatchSize * 5 / 4, batchLimit))
        batch.append(record, entry)
        open = batch
        if batch.size >= batchLimit { seal() }
    }

    /// Completes the open batch, if there is one.
    func seal() {
        guard let open = open.take() else { return }
        lastBatchSize = open.size
        queue.enqueue(open.seal())
    }
}

/// What a producer looks up for each record of a topic. It is valid until metadata arrives.
final class TopicRoute {
    let name: String
    /// The partitions that have a leader.
    let available: [Int32]
    /// By index; nil until a record goes there.
    var partitions: [ProducerPartition?]

    init(_ topic: ClusterMetadata.Topic) {
        name = topic.name
        available = topic.partitions.filter { $0.leader != nil }.map(\.index)
        partitions = Array(repeating: nil, count: topic.partitions.count)
    }
}
