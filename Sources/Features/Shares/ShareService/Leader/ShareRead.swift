import BugInjection
import Bytes
import KafkaProtocol
import LogStorage
import Partitions
import Records
import Runtime
import ShareDelivery

/// Names a fetch among those of all shards.
struct ShareFetchID: Equatable, Sendable {
    let shard: ShardIndex
    let number: UInt64
}

/// What a fetch wants of one shard.
struct ShareFetchOrder: Sendable {
    let id: ShareFetchID
    let member: ShareMember
    var partitions: [PartitionKey] = []
    var demand: Acquisition.Demand
    /// The first batch is sent even if it is larger.
    var bytes: Int
    var hasNewPartitions: Bool
    /// Whether offsets that compaction has removed from a batch are passed over. Otherwise they are acquired, as in Kafka.
    let skipsGaps: Bool
}

/// The acquired records of one partition, or its error.
struct SharedRecords: Sendable {
    let key: PartitionKey
    var error = ErrorCode.none
    var acquisition: Acquisition?
    var batches: [UInt8] = []
}

/// One pass of a fetch over the partitions of a shard. Records are acquired only once their bytes are in hand.
final class ShareRead {
    /// Of a larger batch only the acquired records are sent, unless it is compressed.
    private static var largestUnslicedBatch: Int { Threshold.shareBatchSlicing.isSmall ? 64 : 32 << 10 }
    /// The shard decompresses no more of a batch to find its gaps. Those of a larger one are left to the client.
    private static var maximumDecompressedBytes: Int { Threshold.shareBatchSlicing.isSmall ? 256 : 1 << 20 }

    private var order: ShareFetchOrder
    private let partitions: [SharePartition]
    private let then: ([SharedRecords]) -> Void
    private var failed: [SharedRecords]
    private var found: [(partition: SharePartition, acquisition: Acquisition, batches: [UInt8])] = []
    // Of the partition that is being read:
    private var place = 0
    private var position: Int64 = 0
    private var acquisition: Acquisition?
    private var batches: [UInt8] = []
    /// Scattered retries and aborted transactions must not keep the shard busy for long.
    private var budget = 8 << 20
    private lazy var scratch = CodecScratch()

    init(
        _ order: ShareFetchOrder, _ partitions: [SharePartition], failed: [SharedRecords],
        then: @escaping ([SharedRecords]) -> Void
    ) {
        (self.order, self.partitions, self.failed, self.then) = (order, partitions, failed, then)
    }

    func goOn() {
        while place < partitions.count, !order.demand.isMet {
            let partition = partitions[place]
            acquisition = acquisition ?? partition.beginAcquisition(by: order.member.id, order.demand)
            guard let (offset, bytes) = nextRead(of: partition) else {
                finish(partition)
                continue
            }
            var (isReading, isLate) = (true, false)
            partition.readBatches(
                from: offset, bytes: bytes,
                readsCommitted: partition.rules.readsCommitted && !PlantedBug.shareDeliversAbortedRecords.isOn
            ) { [self, end = partition.end] outcome in
                take(outcome, offset..<end, of: partition)
                isReading = false
                if isLate { goOn() }
            }
            isLate = isReading
            if isLate { return }
        }
        respond()
    }

    private func nextRead(of partition: SharePartition) -> (offset: Int64, bytes: Int)? {
        guard budget > 0, let acquisition, order.bytes > 0 || acquisition.demand.isEmpty,
            let offsets = partition.records?.nextAvailable(
                from: position, for: acquisition, now: partition.now, partition.rules),
            offsets.lowerBound < partition.end
        else { return nil }
        let (count, last) = (
            Int(min(offsets.length, acquisition.allowance.wanted, acquisition.allowance.limit)), partition.lastBatch
        )
        return (offsets.lowerBound, min(order.bytes, budget, count * last.bytes / last.records + last.bytes))
    }

    private func take(
        _ outcome: Result<SharePartition.Batches, ShareError>, _ offsets: Range<Int64>, of partition: SharePartition
    ) {
        position = .max
        switch outcome {
        // Retention was faster.
        case _ where offsets.lowerBound < partition.hosted.log.logStartOffset: break
        case .failure(let error):
            if batches.isEmpty { failed.append(SharedRecords(key: partition.hosted.key, error: error.code)) }
        case .success(let read) where read.bytes.isEmpty: partition.records?.skip(offsets)
        case .success(let (bytes, aborted)):
            budget -= max(bytes.count, 16 << 10)
            guard var records = partition.records.take(), var acquisition = acquisition.take() else { return }
            position = bytes.withUnsafeBytes { acquire(from: $0, aborted, offsets, &records, &acquisition, partition) }
            (partition.records, self.acquisition) = (records, acquisition)
        }
        partition.settle()
    }

    /// - Returns: the offset from which on more may be acquired.
    private func acquire(
        from bytes: UnsafeRawBufferPointer, _ aborted: consuming AbortedTransactionFilter, _ offsets: Range<Int64>,
        _ records: inout InFlightRecords, _ acquisition: inout Acquisition, _ partition: SharePartition
    ) -> Int64 {
        let (now, rules) = (partition.now, partition.rules)
        var (stored, position) = (RecordBatches(bytes), offsets.lowerBound)
        while !acquisition.allowance.isMet, position <= records.nextOffset, let batch = try? stored.next() {
            let header = batch.header
            records.skip(position..<max(position, min(header.baseOffset, offsets.upperBound)))
            guard position < header.nextOffset, header.nextOffset <= offsets.upperBound else { return .max }
            let own = max(position, header.baseOffset)..<header.nextOffset
            position = own.upperBound
            if aborted.drops(batch) || header.attributes.isControl || header.recordCount <= 0 {
                records.skip(own)
                continue
            }
            partition.lastBatch = (batch.bytes.count, Int(header.recordCount))
            guard batch.bytes.count <= order.bytes || acquisition.demand.isEmpty else { return .max }
            let looksForGaps = order.skipsGaps && header.recordCount <= header.lastOffsetDelta
            if looksForGaps, let present = offsetsOfRecords(in: batch) {
                records.acquire(own, withRecordsAt: present, into: &acquisition, now: now, rules)
            } else {
                records.acquire(own, into: &acquisition, now: now, rules)
            }
            let taken = acquisition.ranges.reversed().prefix { $0.offsets.upperBound > own.lowerBound }
            if let first = taken.last, let last = taken.first {
                add(batch, (first.offsets.lowerBound..<last.offsets.upperBound).clamped(to: own), bytes.count)
            }
            if looksForGaps, budget <= 0 { break }
        }
        return position > offsets.lowerBound ? position : .max
    }

    /// The runs of offsets at which a batch has records; nil if it is damaged or too large.
    private func offsetsOfRecords(in batch: RecordBatchView) -> [Range<Int64>]? {
        let header = batch.header
        guard batch.isChecksumValid, let codec = header.attributes.compression else { return nil }
        do {
            let bytes = try scratch.decompress(batch.storedRecords, codec, limit: Self.maximumDecompressedBytes)
            budget -= bytes.count
            var records = RecordIterator(bytes, count: header.recordCount)
            var runs: [Range<Int64>] = []
            while let record = try records.next() {
                let offset = header.offset(of: record)
                guard runs.last?.upperBound ?? header.baseOffset <= offset, offset < header.nextOffset else {
                    return nil
                }
                let first = runs.last?.upperBound == offset ? runs.removeLast().lowerBound : offset
                runs.append(first..<offset + 1)
            }
            return runs
        } catch {
            budget -= Self.maximumDecompressedBytes
            return nil
        }
    }

    private func add(_ batch: RecordBatchView, _ taken: Range<Int64>, _ expectedBytes: Int) {
        let before = batches.count
        // A new checksum must not cover up damage.
        if batch.bytes.count > Self.largestUnslicedBatch, taken.length < batch.header.recordCount / 2,
            batch.isChecksumValid, let slice = batch.slice(taken)
        {
            slice.withUnsafeBytes { batches.append(contentsOf: $0) }
        } else {
            batches.reserveCapacity(expectedBytes)
            batches.append(contentsOf: batch.bytes)
        }
        order.bytes -= batches.count - before
    }

    private func finish(_ partition: SharePartition) {
        if let acquisition = acquisition.take(), !acquisition.ranges.isEmpty {
            order.demand = acquisition.demand
            found.append((partition, acquisition, exchange(&batches, with: [])))
        }
        (place, position) = (place + 1, 0)
    }

    private func respond() {
        for partition in partitions {
            if found.isEmpty { partition.wait(order.id, of: order.member.id) } else { partition.endWait(order.id) }
        }
        let confirmed = ResultCollector<SharedRecords>(count: found.count) { [failed, then] in then($0 + failed) }
        for (place, (partition, acquisition, batches)) in found.enumerated() {
            partition.confirm(acquisition, for: order.member) {
                confirmed.put(
                    SharedRecords(
                        key: partition.hosted.key, acquisition: $0 ? acquisition : nil, batches: $0 ? batches : []),
                    at: place)
            }
        }
    }
}

extension SharePartition {
    typealias Batches = (bytes: [UInt8], aborted: AbortedTransactionFilter)

    /// Copies committed batches from the one with this offset on: at least one, if there is any. `then` runs at once unless that needs the disk.
    func readBatches(
        from offset: Int64, bytes: Int, readsCommitted: Bool = false,
        then: @escaping (Result<Batches, ShareError>) -> Void
    ) {
        let wanted = FetchPartition(
            index: hosted.id.partition, fetchOffset: offset, partitionMaxBytes: Int32(clamping: bytes))
        // In this version of Fetch only a leader responds.
        hosted.reader(
            wanted, FetchOptions(version: 10, readsCommitted: readsCommitted), budget: max(bytes, 0),
            atLeastOneBatch: true
        ).read { fetched in
            guard fetched.header.errorCode == .none else { return then(.failure(ShareError(fetched.header.errorCode))) }
            let bytes = (try? fetched.records?.bytes()) ?? []
            let aborted = AbortedTransactionFilter(
                fetched.header.abortedTransactions?.map { ($0.producerId, $0.firstOffset) } ?? [])
            then(
                bytes.count == fetched.byteCount ? .success((bytes, aborted)) : .failure(ShareError(.kafkaStorageError))
            )
        }
    }
}
