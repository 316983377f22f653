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
    /// Called with the bytes of records that leave the buffer, and with the error of those that have no handler.
    package var onReport: ((_ bytes: Int, _ unhandled: ClientError?) -> Void)?
    /// Records that were accepted and not yet reported.
    public private(set) var outstandingRecords = 0
    /// Their bytes.
    public private(set) var bufferedBytes = 0

    let client: Client
    var partitions: [TopicPartition: ProducerPartition] = [:]
    var routes: [String: TopicRoute] = [:]
    /// That of the last record, which saves the next one a lookup.
    var lastRoute: TopicRoute?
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
    /// Each waits for `remaining` records with an ordinal below `end`.
    private var flushes: [(end: Int, remaining: Int, completion: () -> Void)] = []
    private var wasFull = false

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
            isTransactional: configuration.transactionalId != nil, isStamped: configuration.isIdempotent)
        partitioner = Partitioner(stickyBytes: min(configuration.batchSize, 64 << 10))
        client.observeMetadata(for: self) { [weak self] in self?.metadataArrived() }
    }

    /// Whether so much waits for delivery that no more should be sent until `onSpaceAvailable`.
    public var isFull: Bool { bufferedBytes >= configuration.bufferMemory }

    /// Queues a record, even if the producer is full. The outcome of every record is eventually reported.
    public func send(_ record: ProducerRecord, delivery: DeliveryHandler? = nil) {
        record.borrowed { send($0, to: record.topic, delivery: delivery) }
    }

    package func send(_ record: BorrowedRecord, to topic: String, delivery: DeliveryHandler?) {
        let size = record.sizeEstimate
        let ordinal = nextOrdinal
        func refuse(_ error: ClientError) {
            onReport?(size, delivery == nil ? error : nil)
            delivery?(.failure(error))
        }
        guard !isClosed else { return refuse(ClientError(.closed, "the producer is closed")) }
        if packing.isTransactional, let transactionRefusal { return refuse(transactionRefusal) }
        nextOrdinal += 1
        guard firstLoss == nil else { return refuse(Producer.abandoned) }
        if let error = Producer.refusal(ofSize: size, limit: configuration.maximumRequestSize) {
            noteLoss(of: ordinal)
            return refuse(error)
        }
        outstandingRecords += 1
        bufferedBytes += size
        if isFull { wasFull = true }
        accept(record, to: topic, ordinal: ordinal, delivery: delivery)
        scheduleDrain()
    }

    /// The error for a record that does not fit into a request of `limit` bytes.
    package static func refusal(ofSize size: Int, limit: Int) -> ClientError? {
        size + RecordBatchHeader.size <= limit
            ? nil : ClientError(.recordTooLarge, "a record of \(size) bytes is larger than a request may be (\(limit))")
    }

    /// Sends records without waiting for more, and reports their outcomes in the same order.
    public func send(
        all records: [ProducerRecord], completion: @escaping ([Result<RecordMetadata, ClientError>]) -> Void
    ) {
        let outcomes = ResultCollector<Result<RecordMetadata, ClientError>>(count: records.count, then: completion)
        for (place, record) in records.enumerated() { send(record) { outcomes.put($0, at: place) } }
        flush {}
    }

    /// Calls back when every record that was accepted so far has been reported. Batches do not wait for more records meanwhile.
    public func flush(_ completion: @escaping () -> Void) {
        flushes.append((nextOrdinal, outstandingRecords, completion))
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
            partitions[partition]?.seal()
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
        let size = unrouted.record.borrowed { $0.sizeEstimate }
        bufferedBytes -= size
        for index in flushes.indices where unrouted.ordinal < flushes[index].end { flushes[index].remaining -= 1 }
        onReport?(size, unrouted.delivery == nil ? error : nil)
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
        for (index, flush) in flushes.enumerated() {
            flushes[index].remaining -= batch.records.count { $0.ordinal < flush.end }
        }
        switch result {
        case .failure(let error):
            noteLoss(of: batch.id)
            let error = batch.isInDoubt ? error.inDoubt : error
            onReport?(batch.bufferedBytes, batch.records.contains { $0.delivery == nil } ? error : nil)
            for record in batch.records { record.delivery?(.failure(error)) }
        case .success(let (baseOffset, logAppendTimeMs)):
            onReport?(batch.bufferedBytes, nil)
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
        let finished = flushes.prefix { $0.remaining == 0 }
        flushes.removeFirst(finished.count)
        for flush in finished { flush.completion() }
    }
}
