import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking
import MartletRecords

/// Writes records: gathers them into batches by partition, sends those to the partitions' leaders, and reports each
/// record's offset or error.
///
/// It belongs to its client's event loop. Handlers are called there.
///
/// A record is *unrouted* until its topic's partitions are known, then *batched*, *in flight* (and batched again for a
/// retry), and at last *reported*. Nothing is stored on a disk: if the process crashes, a record that was never in
/// flight is not written, and any other that is not reported may be written or not.
///
/// The commands and the console call `send`, which admits a record: it checks its size and counts its bytes. The Swift
/// client has done that on the caller's thread (`SendBuffer`), so it sets `externalBuffer` and calls `sendAdmitted`.
public final class Producer {
    enum State {
        case running
        /// Records after the failed one with this ordinal are not sent. An abort enters this state with -1, and returns
        /// to `running` when it has ended. A producer without transactions gets here only with `stopsAtFirstLoss`, and
        /// stays until it is closed.
        case stopped(stopOrdinal: Int)
        /// All records are reported, and nothing more is sent.
        case closed
    }

    /// A stage in front of the producer that admits the records and counts their bytes.
    package struct ExternalBuffer {
        /// Whether the records that were handed to the producer take all of the memory.
        let isFull: () -> Bool
        /// Gets the bytes of records that are reported, and the error of those that have no handler.
        let release: (_ bytes: Int, _ unhandledError: ClientError?) -> Void

        package init(isFull: @escaping () -> Bool, release: @escaping (Int, ClientError?) -> Void) {
            self.isFull = isFull
            self.release = release
        }
    }

    /// A call of `flush`, which waits for the records with an ordinal below `end`.
    private struct Flush {
        let end: Int
        var remaining: Int
        let completion: () -> Void
    }

    public let configuration: ProducerConfiguration
    /// Called when a full producer has buffer space again.
    public var onSpaceAvailable: (() -> Void)?
    /// Called with the reason whenever a partition's records could not be written, and are tried again. For people to
    /// read.
    public var onRetry: ((TopicPartition, ClientError) -> Void)?
    /// Called for records that are reported together. The error is nil if they were written.
    package var onReport: ((_ topic: String, _ recordCount: Int, _ error: ClientError?) -> Void)?
    /// Set before the first record, if at all.
    package var externalBuffer: ExternalBuffer?
    /// Records that were accepted and not yet reported.
    public private(set) var outstandingRecords = 0
    /// Their bytes; 0 if an external buffer counts them.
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
    /// The number of the next record among all that were accepted.
    private var nextOrdinal = 0
    var state = State.running
    /// Outstanding requests by broker.
    var inFlightRequests: [Int32: Int] = [:]
    /// The identity that partitions without one get.
    var identity: ProducerIdentity?
    var isIdentityRequested = false
    /// Nil until transactions are initialized.
    var transaction: ProducerTransactionState?
    /// The completion of the pending commit or abort.
    var onTransactionEnd: ((Result<Void, ClientError>) -> Void)?
    private var isDrainScheduled = false
    private var wakeUp: (timer: ClientTimer, at: MonotonicTime)?
    private var flushes: [Flush] = []
    /// Whether a call of `onSpaceAvailable` is owed. It comes when half of the buffer is free.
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
    public var isFull: Bool {
        if let externalBuffer { return externalBuffer.isFull() }
        return bufferedBytes >= configuration.bufferMemory
    }

    var isClosed: Bool { if case .closed = state { true } else { false } }

    /// Queues a record, even if the producer is full. The outcome of every record is eventually reported.
    public func send(_ record: ProducerRecord, delivery: DeliveryHandler? = nil) {
        precondition(externalBuffer == nil, "records pass through the external buffer")
        record.borrowed { admit($0, to: record.topic, delivery: delivery) }
    }

    private func admit(_ record: BorrowedRecord, to topic: String, delivery: DeliveryHandler?) {
        if let error = stateRefusal {
            delivery?(.failure(error))
            return
        }
        if let error = Producer.refusal(ofSize: record.sizeEstimate, limit: configuration.maximumRequestSize) {
            stopSending(after: takeOrdinal())
            delivery?(.failure(error))
            return
        }
        bufferedBytes += record.sizeEstimate
        if isFull { wasFull = true }
        enqueue(record, to: topic, delivery: delivery)
    }

    /// Queues a record that the external buffer has admitted. It fails at once if its transaction has failed since.
    package func sendAdmitted(_ record: BorrowedRecord, to topic: String, delivery: DeliveryHandler?) {
        if packing.isTransactional, let error = stateRefusal {
            release(bytes: record.sizeEstimate, unhandledError: delivery == nil ? error : nil)
            delivery?(.failure(error))
            return
        }
        precondition(!isClosed, "the external buffer is closed and emptied before the producer")
        enqueue(record, to: topic, delivery: delivery)
    }

    /// Why no record is taken now; nil if records are taken. Inlined, since it is read for each record.
    @inline(__always)
    private var stateRefusal: ClientError? {
        switch state {
        case .running: packing.isTransactional ? transactionRefusal : nil
        case .stopped: transactionRefusal ?? Producer.abandoned
        case .closed: ClientError(.closed, "the producer is closed")
        }
    }

    private func enqueue(_ record: BorrowedRecord, to topic: String, delivery: DeliveryHandler?) {
        outstandingRecords += 1
        accept(record, to: topic, ordinal: takeOrdinal(), delivery: delivery)
        scheduleDrain()
    }

    private func takeOrdinal() -> Int { exchange(&nextOrdinal, with: nextOrdinal + 1) }

    /// The error for a record that does not fit into a request of `limit` bytes.
    package static func refusal(ofSize size: Int, limit: Int) -> ClientError? {
        if size + RecordBatchHeader.size <= limit { return nil }
        return ClientError(.recordTooLarge, "a record of \(size) bytes is larger than a request may be (\(limit))")
    }

    /// Sends records without waiting for more, and reports their outcomes in the same order.
    public func send(
        all records: [ProducerRecord], completion: @escaping ([Result<RecordMetadata, ClientError>]) -> Void
    ) {
        let outcomes = ResultCollector<Result<RecordMetadata, ClientError>>(
            count: records.count, completion: completion)
        for (index, record) in records.enumerated() { send(record) { outcomes.put($0, at: index) } }
        flush {}
    }

    /// Calls back when every record that was accepted so far has been reported. Batches do not wait for more records
    /// meanwhile.
    public func flush(_ completion: @escaping () -> Void) {
        flushes.append(Flush(end: nextOrdinal, remaining: outstandingRecords, completion: completion))
        scheduleDrain()
    }

    /// Gives up on everything that was not delivered.
    public func close() {
        guard !isClosed else { return }
        state = .closed
        if let wakeUp { client.loop.cancel(wakeUp.timer) }
        let error = ClientError(.closed, "the producer was closed first")
        let left = unrouted.values.flatMap { $0 }
        unrouted = [:]
        for record in left { report(record, error: error) }
        for partition in partitions.keys {
            partitions[partition]?.seal()
            let batches = partitions[partition]?.queue.removeAll() ?? []
            for batch in batches { report(batch, of: partition, result: .failure(error)) }
        }
        partitions = [:]
        guard let completion = onTransactionEnd.take() else { return }
        let isCommitting = transaction?.isCommitting == true
        completion(.failure(isCommitting ? error.inDoubt : error))
    }

    var isFlushing: Bool { !flushes.isEmpty || onTransactionEnd != nil }

    /// Has `drain` run once at the end of the tick, so that the records of a tick share their requests.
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
    func report(_ unrouted: UnroutedRecord, error: ClientError) {
        outstandingRecords -= 1
        onReport?(unrouted.record.topic, 1, error)
        let size = unrouted.record.borrowed { $0.sizeEstimate }
        for index in flushes.indices where unrouted.ordinal < flushes[index].end { flushes[index].remaining -= 1 }
        release(bytes: size, unhandledError: unrouted.delivery == nil ? error : nil)
        stopSending(after: unrouted.ordinal)
        unrouted.delivery?(.failure(error))
        madeProgress()
    }

    /// Reports the records of a batch; on success with the offset of the first and the broker's time, each -1 if
    /// unknown.
    func report(
        _ batch: ProducerBatch, of partition: TopicPartition,
        result: Result<(baseOffset: Int64, logAppendTimeMs: Int64), ClientError>
    ) {
        outstandingRecords -= batch.records.count
        for (index, flush) in flushes.enumerated() {
            flushes[index].remaining -= batch.records.count { $0.ordinal < flush.end }
        }
        switch result {
        case .failure(let error):
            stopSending(after: batch.id)
            let error = batch.isInDoubt ? error.inDoubt : error
            onReport?(partition.topic, batch.records.count, error)
            let isUnhandled = batch.records.contains { $0.delivery == nil }
            release(bytes: batch.bufferedBytes, unhandledError: isUnhandled ? error : nil)
            for record in batch.records { record.delivery?(.failure(error)) }
        case .success(let (baseOffset, logAppendTimeMs)):
            onReport?(partition.topic, batch.records.count, nil)
            release(bytes: batch.bufferedBytes, unhandledError: nil)
            for (index, record) in batch.records.enumerated() {
                guard let delivery = record.delivery else { continue }
                let offset = baseOffset < 0 ? -1 : baseOffset &+ Int64(index)
                let timestamp = logAppendTimeMs < 0 ? record.timestamp : logAppendTimeMs
                delivery(.success(RecordMetadata(partition: partition, offset: offset, timestamp: timestamp)))
            }
        }
        madeProgress()
    }

    /// Gives the bytes of reported records back to whoever has counted them.
    private func release(bytes: Int, unhandledError: ClientError?) {
        if let externalBuffer {
            externalBuffer.release(bytes, unhandledError)
        } else {
            bufferedBytes -= bytes
        }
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
