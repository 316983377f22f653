import Bytes
import KafkaProtocol
import MartletCollections
import Partitions
import Records
import Replication
import Runtime

/// A produce request from its arrival to its response.
///
/// The objects are reused, so that a connection that produces steadily allocates nothing for its requests.
final class PendingProduce {
    /// A partition of the request.
    private struct Slot {
        /// The batch, in the request's frame. Empty if the field is null, and after `forEachBatch` or `fail` has taken it.
        var records: UnsafeMutableRawBufferPointer
        /// The outcome of the append, as far as it is known.
        var outcome: ProducedPartition

        mutating func apply(_ outcome: consuming ProducedPartition) {
            records = PendingProduce.noRecords
            self.outcome = outcome
        }
    }

    private static let maximumKeptPartitions = 64
    private static var noRecords: UnsafeMutableRawBufferPointer { .init(start: nil, count: 0) }

    private(set) var number: UInt64 = 0
    private(set) var reply = Reply(key: .produce, version: 0, correlationID: 0)
    private(set) var times: RequestTimes
    /// When the request times out. Partitions whose outcome is unknown by then get REQUEST_TIMED_OUT.
    private(set) var deadline: MonotonicTime
    private var topics: [ProducedTopic] = []
    /// The partitions of all topics, in the order of the response.
    private var slots: [Slot] = []
    /// Partitions whose outcome is not known yet.
    private(set) var unfinished = 0
    /// The pause that the response demands of the client, in milliseconds.
    var throttleMs: Int32 = 0
    /// Called when all outcomes are known, if this is one of several `ProduceParts`. Returns whether the client gets them.
    var completion: ((PendingProduce) -> Bool)?

    var version: Int16 { reply.version }

    init(times: RequestTimes) {
        self.times = times
        deadline = times.served
    }

    @inline(__always)
    func begin(_ request: Request, _ times: RequestTimes, timeout: Interval) {
        number = request.number
        reply = request.reply
        self.times = times
        deadline = times.served + timeout
        topics.clear()
        slots.clear()
        unfinished = 0
        throttleMs = 0
    }

    /// The request is done. A large one gives its memory back.
    func end() {
        guard slots.count > PendingProduce.maximumKeptPartitions else { return }
        topics = []
        slots = []
    }

    // MARK: The request

    /// Reads the topics and batches of the request. If it has several batches for a partition, only the last one
    /// counts, as in Kafka.
    ///
    /// - Parameters:
    ///   - reader: stands before the first topic.
    ///   - recent: the topics that this connection wrote to last.
    func read(
        _ reader: inout ProduceRequestReader, of request: Request, _ table: TopicTable, _ recent: inout RecentTopics
    ) throws {
        var nameBytes = 0
        while let topic = try reader.nextTopic() {
            guard topic.partitionCount > 0 else { continue }
            nameBytes += topic.name.count * topic.partitionCount
            topics.append(ProducedTopic(topic, of: request, table, &recent))
            while let row = try reader.nextPartition() {
                slots.append(
                    Slot(
                        records: row.records(in: request.body) ?? PendingProduce.noRecords,
                        outcome: ProducedPartition(index: row.index)))
            }
        }
        guard slots.count > 1 else { return }
        try RequestLimits(table).check(nameBytes: nameBytes)
        if mayRepeatPartitions { removeRepeatedPartitions() }
    }

    @inline(__always)
    func noteTopics(in activity: inout ClientActivity) {
        for place in topics.indices where topics[place].refusal == .none {
            if let entry = topics[place].entry { activity.writes.note(entry.metrics) }
        }
    }

    /// False if no two batches share one of 4,096 bits. A topic's partitions have consecutive ones.
    private var mayRepeatPartitions: Bool {
        var (seen, slot) = (SIMD64<UInt64>.zero, 0)
        for place in topics.indices {
            let first = Int(truncatingIfNeeded: topics[place].entry?.id.low ?? 0)
            for _ in 0..<topics[place].partitionCount {
                let bit = (first &+ Int(slots[slot].outcome.index)) & 4_095
                if seen[bit / 64] & (1 << (bit % 64)) != 0 { return true }
                seen[bit / 64] |= 1 << (bit % 64)
                slot += 1
            }
        }
        return false
    }

    private func removeRepeatedPartitions() {
        var mentioned: Set<ProducedTopic.Mention> = []
        var kept: [Slot] = []
        var end = slots.count
        for place in topics.indices.reversed() {
            let own = end - topics[place].partitionCount..<end
            end = own.lowerBound
            for slot in slots[own].reversed() {
                if mentioned.insert(topics[place].mention(slot.outcome.index)).inserted {
                    kept.append(slot)
                } else {
                    topics[place].partitionCount -= 1
                }
            }
        }
        guard kept.count < slots.count else { return }
        slots = kept.reversed()
        topics.removeAll { $0.partitionCount == 0 }
    }

    func authorize(_ access: Access) { for place in topics.indices { topics[place].authorize(access) } }

    /// Whether a batch is marked as part of a transaction. Nothing else in the batches has been checked yet.
    @inline(__always)
    var hasTransactionalBatch: Bool {
        for slot in slots.indices {
            let attributes = BatchAttributes(ofBatch: UnsafeRawBufferPointer(slots[slot].records))
            if attributes?.isTransactional ?? false { return true }
        }
        return false
    }

    /// Whether a topic of the request validates schemas.
    var needsValidation: Bool { topics.indices.contains { topics[$0].validatesSchemas } }

    /// Whether a batch may cost more than its size suggests: it is validated, decompressed or recompressed.
    @inline(__always)
    var needsCheck: Bool {
        topics.indices.contains { topics[$0].validatesSchemas || topics[$0].setsCompression }
            || slots.indices.contains {
                BatchAttributes(ofBatch: UnsafeRawBufferPointer(slots[$0].records))?.isCompressed ?? false
            }
    }

    struct Batch {
        let slot: Int
        let topic: TopicEntry
        let partition: Int32
        let records: UnsafeRawBufferPointer
    }

    /// The batches for topics that can be written.
    var batches: [Batch] {
        var (batches, end): ([Batch], Int) = ([], 0)
        for topic in topics {
            end += topic.partitionCount
            guard topic.refusal == .none, let entry = topic.entry else { continue }
            for slot in end - topic.partitionCount..<end {
                let records = UnsafeRawBufferPointer(slots[slot].records)
                batches.append(Batch(slot: slot, topic: entry, partition: slots[slot].outcome.index, records: records))
            }
        }
        return batches
    }

    func refuse(_ batch: Batch, _ error: ErrorCode, _ details: ProduceErrorDetails) {
        refuse(batch.slot..<batch.slot + 1, error)
        slots[batch.slot].outcome.details = details
    }

    /// Calls `body` for each batch, with the batch's slot and partition, and keeps the outcome that it returns. Batches
    /// of topics that cannot be written are refused without a call, and those that are refused already are left out.
    func forEachBatch(
        on host: PartitionHost,
        _ body: (_ slot: Int32, TopicEntry, _ partition: Int32, UnsafeMutableRawBufferPointer) -> ProducedPartition
    ) {
        var slot = 0
        // A topic is not copied, because that would count references.
        for place in topics.indices {
            let end = slot + topics[place].partitionCount
            guard topics[place].refusal == .none, let entry = topics[place].entry else {
                refuse(slot..<end, of: topics[place], on: host)
                slot = end
                continue
            }
            for slot in slot..<end where slots[slot].outcome.error == .none {
                let outcome = body(
                    Int32(truncatingIfNeeded: slot), entry, slots[slot].outcome.index, slots[slot].records)
                if outcome.isWaiting { unfinished += 1 }
                slots[slot].apply(outcome)
            }
            slot = end
        }
    }

    @inline(never)
    private func refuse(_ refused: Range<Int>, of topic: ProducedTopic, on host: PartitionHost) {
        if let awaited = topic.awaitedTopic {
            for slot in slots[refused] {
                host.refusedBatches.add(slot.records, topic: awaited, partition: slot.outcome.index)
            }
        }
        refuse(refused, topic.refusal)
    }

    /// Refuses all batches with the same error.
    func fail(_ error: ErrorCode) { refuse(slots.indices, error) }

    private func refuse(_ refused: Range<Int>, _ error: ErrorCode) {
        for slot in refused {
            slots[slot].outcome.error = error
            slots[slot].records = PendingProduce.noRecords
        }
    }

    // MARK: Parts

    /// The first slot in front of which the batches from `first` on have so many bytes; nil if there is none.
    func slot(behind bytes: Int, from first: Int) -> Int? {
        var sum = 0
        return slots.indices.dropFirst(first).first { slot in
            defer { sum += slots[slot].records.count }
            return sum >= bytes
        }
    }

    /// Refuses the batches outside of a part, with an error that says that nothing was stored.
    func leaveOut(before first: Int, from end: Int?) {
        for slot in slots.indices where (slot < first || slot >= end ?? .max) && slots[slot].outcome.error == .none {
            refuse(slot..<slot + 1, .notEnoughReplicas)
        }
    }

    /// Gives the first slots the outcomes that they had in earlier parts.
    func restore(_ outcomes: [ProducedPartition]) {
        for (slot, outcome) in zip(slots.indices, outcomes) { slots[slot].outcome = outcome }
    }

    func outcomes(in part: Range<Int>) -> [ProducedPartition] { slots[part].map(\.outcome) }

    /// Called once, when all outcomes are known. Returns whether they are those of the whole request.
    @inline(__always)
    func complete() -> Bool { completion == nil || completion.take()?(self) ?? true }

    // MARK: Outcomes

    /// Updates a partition whose outcome is awaited. Returns true if no other outcome is awaited any more.
    func change(_ slot: Int, _ body: (inout ProducedPartition) -> Void) -> Bool {
        guard slots[slot].outcome.isWaiting else { return false }
        body(&slots[slot].outcome)
        if slots[slot].outcome.isWaiting { return false }
        unfinished -= 1
        return unfinished == 0
    }

    func timeOut() {
        for slot in slots.indices where slots[slot].outcome.isWaiting { slots[slot].outcome.fail(.requestTimedOut) }
        unfinished = 0
    }

    /// The error of the first partition that failed.
    var firstError: ErrorCode? { slots.first { $0.outcome.error != .none }?.outcome.error }

    @inline(__always)
    func countErrors(in requests: RequestMetrics) {
        for slot in slots.indices { requests.count(slots[slot].outcome.error, in: .produce) }
    }

    // MARK: The response

    /// Whether the response can name the leader of a partition that this broker does not lead.
    var canNameLeaders: Bool {
        version >= 10 && slots.indices.contains { LeaderHints.areDue(after: slots[$0].outcome.error) }
    }

    /// - Parameter hints: given if `canNameLeaders`.
    func encode(into output: inout ByteWriter, _ hints: consuming LeaderHints?) throws(EncodeError) {
        var writer = ProduceResponseWriter(version: version, topicCount: topics.count, into: &output)
        var slot = 0
        for place in topics.indices {
            topics[place].begin(in: &writer, &output)
            for _ in 0..<topics[place].partitionCount {
                defer { slot += 1 }
                // The outcome is not copied here, because that would count references.
                if slots[slot].outcome.details == nil, hints == nil {
                    writer.partition(
                        index: slots[slot].outcome.index, errorCode: slots[slot].outcome.error,
                        baseOffset: slots[slot].outcome.baseOffset,
                        logAppendTimeMs: slots[slot].outcome.logAppendTimeMs,
                        logStartOffset: slots[slot].outcome.logStartOffset, into: &output)
                } else {
                    let produced = slots[slot].outcome
                    let leader = hints?.leader(of: produced.index, topics[place].entry, because: produced.error)
                    try writer.partition(ProduceResponsePartition(produced, leader), into: &output)
                }
            }
            writer.endTopic(into: &output)
        }
        try writer.end(throttleTimeMs: throttleMs, nodeEndpoints: hints?.endpoints ?? [], into: &output)
    }
}

extension ProduceResponsePartition {
    fileprivate init(_ produced: ProducedPartition, _ leader: LeaderIdAndEpoch?) {
        self.init(
            index: produced.index, errorCode: produced.error, baseOffset: produced.baseOffset,
            logAppendTimeMs: produced.logAppendTimeMs, logStartOffset: produced.logStartOffset,
            recordErrors: produced.details?.recordErrors ?? [], errorMessage: produced.details?.message,
            currentLeader: leader)
    }
}
