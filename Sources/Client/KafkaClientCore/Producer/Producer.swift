import Bytes
import KafkaConnections
import KafkaProtocol
import Records
import Runtime

/// Writes records: gathers them into batches by partition, sends those to the partitions' leaders, and reports each
/// record's offset or error.
///
/// It belongs to its client's event loop. Handlers are called there.
public final class Producer {
    public let configuration: ProducerConfiguration
    /// Called when a full producer has buffer space again.
    public var onSpaceAvailable: (() -> Void)?
    /// Called with the reason whenever a partition's records could not be written, and are tried again. For people to read.
    public var onRetry: ((TopicPartition, ClientError) -> Void)?
    /// Records that were accepted and not yet reported.
    public private(set) var outstandingRecords = 0
    /// Their bytes.
    public private(set) var bufferedBytes = 0

    let client: Client
    var partitions: [TopicPartition: PartitionState] = [:]
    /// Records of topics whose partitions are not known yet, in order.
    var unrouted: [String: [UnroutedRecord]] = [:]
    var partitioner: Partitioner
    let packing: BatchPacking
    /// The place of the next record among all that were accepted.
    private var nextOrdinal = 0
    /// The earliest record that could not be written, if the producer stops there.
    var firstLoss: Int?
    /// Outstanding requests by broker.
    var inFlightRequests: [Int32: Int] = [:]
    /// The identity that partitions without one get.
    var identity: ProducerIdentity?
    var isIdentityRequested = false
    /// Nil until transactions are initialized.
    var transaction: ProducerTransactionState?
    /// The completion of the pending commit or abort.
    var onTransactionEnd: ((Result<Void, ClientError>) -> Void)?
    var isClosed = false
    private var isDrainScheduled = false
    private var wakeUp: (timer: ClientTimer, at: MonotonicTime)?
    private var flushes: [() -> Void] = []
    private var wasFull = false

    struct PartitionState {
        var open: OpenBatch?
        var queue: PartitionQueue
        var backoff: Backoff
        /// Why nothing could be written since the last batch that was.
        var lastError: ClientError?
    }

    struct UnroutedRecord {
        let ordinal: Int
        let record: ProducerRecord
        let delivery: DeliveryHandler?
        let acceptedAt: MonotonicTime
    }

    public init(client: Client, configuration: ProducerConfiguration = ProducerConfiguration()) {
        precondition(
            !configuration.isIdempotent || configuration.acks == .all, "an idempotent producer waits for all replicas")
        precondition(
            configuration.transactionalId == nil || configuration.isIdempotent, "a transactional producer is idempotent"
        )
        self.client = client
        self.configuration = configuration
        packing = BatchPacking(
            compression: configuration.compression, level: configuration.compressionLevel, scratch: CodecScratch(),
            isTransactional: configuration.transactionalId != nil)
        partitioner = Partitioner(stickyBytes: configuration.batchSize)
        client.observeMetadata(for: self) { [weak self] in self?.metadataArrived() }
    }

    /// Whether so much waits for delivery that no more should be sent until `onSpaceAvailable`.
    public var isFull: Bool { bufferedBytes >= configuration.bufferMemory }

    /// Queues a record, even if the producer is full. The outcome of every record is eventually reported.
    public func send(_ record: ProducerRecord, delivery: DeliveryHandler? = nil) {
        let size = record.sizeEstimate
        guard !isClosed else {
            delivery?(.failure(ClientError(.closed, "the producer is closed")))
            return
        }
        if let transactionRefusal {
            delivery?(.failure(transactionRefusal))
            return
        }
        let ordinal = nextOrdinal
        nextOrdinal += 1
        if firstLoss != nil {
            delivery?(.failure(Producer.abandoned))
            return
        }
        guard size + RecordBatchHeader.size <= configuration.maximumRequestSize else {
            let limit = configuration.maximumRequestSize
            let message = "a record of \(size) bytes is larger than a request may be (\(limit))"
            noteLoss(of: ordinal)
            delivery?(.failure(ClientError(.recordTooLarge, message)))
            return
        }
        outstandingRecords += 1
        bufferedBytes += size
        if isFull { wasFull = true }
        accept(UnroutedRecord(ordinal: ordinal, record: record, delivery: delivery, acceptedAt: client.loop.now))
        scheduleDrain()
    }

    /// Sends records without waiting for more, and reports their outcomes in the same order.
    public func send(
        all records: [ProducerRecord], completion: @escaping ([Result<RecordMetadata, ClientError>]) -> Void
    ) {
        let outcomes = ResultCollector<Result<RecordMetadata, ClientError>>(count: records.count, then: completion)
        for (place, record) in records.enumerated() { send(record) { outcomes.put($0, at: place) } }
        flush {}
    }

    /// Calls back when every record that was accepted so far, and any that is until then, has been reported. Batches do not
    /// wait for more records meanwhile.
    public func flush(_ completion: @escaping () -> Void) {
        flushes.append(completion)
        scheduleDrain()
    }

    /// Gives up on everything that was not delivered.
    public func close() {
        guard !isClosed else { return }
        isClosed = true
        if let wakeUp { client.loop.cancel(wakeUp.timer) }
        let error = ClientError(.closed, "the producer was closed first")
        let left = unrouted.values.flatMap { $0 }
        unrouted = [:]
        for record in left { report(record, error) }
        for partition in partitions.keys {
            seal(partition)
            let batches = partitions[partition]?.queue.removeAll() ?? []
            for batch in batches { report(batch, partition, .failure(error)) }
        }
        partitions = [:]
        onTransactionEnd.take()?(.failure(transaction?.isCommitting == true ? error.inDoubt : error))
    }

    var isFlushing: Bool { !flushes.isEmpty || onTransactionEnd != nil }

    func scheduleDrain() {
        guard !isDrainScheduled, !isClosed else { return }
        isDrainScheduled = true
        client.loop.atEndOfTick { [weak self] in
            guard let self else { return }
            isDrainScheduled = false
            if !isClosed { drain() }
            finishFlushes()
        }
    }

    /// Makes sure to look again at `time`.
    func wakeUp(at time: MonotonicTime) {
        if let wakeUp {
            if wakeUp.at <= time { return }
            client.loop.cancel(wakeUp.timer)
        }
        let timer = client.loop.schedule(after: time - client.loop.now) { [weak self] in
            self?.wakeUp = nil
            self?.scheduleDrain()
        }
        wakeUp = (timer, time)
    }
}

// MARK: - Reports

extension Producer {
    func report(_ unrouted: UnroutedRecord, _ error: ClientError) {
        outstandingRecords -= 1
        bufferedBytes -= unrouted.record.sizeEstimate
        noteLoss(of: unrouted.ordinal)
        unrouted.delivery?(.failure(error))
        madeProgress()
    }

    /// Reports the records of a batch; on success with the offset of the first and the broker's time, each -1 if unknown.
    func report(
        _ batch: ProducerBatch, _ partition: TopicPartition,
        _ result: Result<(baseOffset: Int64, logAppendTimeMs: Int64), ClientError>
    ) {
        outstandingRecords -= batch.records.count
        bufferedBytes -= batch.bufferedBytes
        switch result {
        case .failure(let error):
            noteLoss(of: batch.id)
            let error = batch.isInDoubt ? error.inDoubt : error
            for record in batch.records { record.delivery?(.failure(error)) }
        case .success(let (baseOffset, logAppendTimeMs)):
            for (index, record) in batch.records.enumerated() {
                guard let delivery = record.delivery else { continue }
                let offset = baseOffset < 0 ? -1 : baseOffset &+ Int64(index)
                let timestamp = logAppendTimeMs < 0 ? record.timestamp : logAppendTimeMs
                delivery(.success(RecordMetadata(partition: partition, offset: offset, timestamp: timestamp)))
            }
        }
        madeProgress()
    }

    private func madeProgress() {
        if wasFull, bufferedBytes <= configuration.bufferMemory / 2 {
            wasFull = false
            onSpaceAvailable?()
        }
        finishFlushes()
    }

    private func finishFlushes() {
        guard outstandingRecords == 0, !flushes.isEmpty else { return }
        let finished = flushes
        flushes = []
        for completion in finished { completion() }
    }
}
