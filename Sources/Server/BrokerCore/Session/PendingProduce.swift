import MartletBytes
import MartletCollections
import MartletKafkaProtocol
import MartletPartitions
import MartletQuotas
import MartletRecords
import MartletReplication
import MartletRuntime

/// A produce request from its arrival to its response, or one turn of a `SlowProduce`.
///
/// Each partition of the request has a *slot*, with its batch and later its outcome. The objects are reused, so that a
/// connection that produces steadily allocates nothing for its requests. The loops of a plain request go over indices,
/// because copying a topic or a slot would count references.
final class PendingProduce {
    /// What has ended when all outcomes are known.
    enum Completed {
        case wholeRequest
        /// A part of a `SlowProduce` other than the last, of which the client learns nothing yet.
        case earlierPart
    }

    private struct Slot {
        /// The batch in the request's frame, valid only while the handler runs. Empty if the field is null.
        let records: UnsafeMutableRawBufferPointer
        /// The outcome of the append, as far as it is known.
        var outcome: ProducedPartition
        let traits: BatchTraits
        /// Whether the batch is still to be appended in this turn.
        var isDue = true

        mutating func apply(_ outcome: consuming ProducedPartition) {
            isDue = false
            self.outcome = outcome
        }

        mutating func refuse(with error: ErrorCode) {
            isDue = false
            outcome.error = error
        }
    }

    private static let maximumKeptPartitions = 64
    private static var noRecords: UnsafeMutableRawBufferPointer { .init(start: nil, count: 0) }

    private(set) var number: UInt64 = 0
    private(set) var reply = Reply(key: .produce, version: 0, correlationID: 0)
    private(set) var times: RequestTimes
    /// When the request times out. Partitions whose outcome is unknown by then get REQUEST_TIMED_OUT.
    private(set) var deadline: MonotonicTime
    private(set) var acks: Int16 = 0
    /// UTF-8 in the request's frame, valid only while the handler runs.
    private(set) var transactionalID: UnsafeRawBufferPointer?
    /// The traits that at least one batch has.
    private(set) var traits = BatchTraits()
    private var topics: [ProducedTopic] = []
    /// The partitions of all topics, in the order of the response.
    private var slots: [Slot] = []
    /// Partitions whose outcome is not known yet.
    private(set) var unfinished = 0
    /// The pause that the response demands of the client, in milliseconds.
    var throttleMs: Int32 = 0
    /// Called when all outcomes are known. Only the parts of a request that has several have it.
    var completion: ((PendingProduce) -> Completed)?

    var version: Int16 { reply.version }

    init(times: RequestTimes) {
        self.times = times
        deadline = times.served
    }

    /// Resets the object for another request.
    @inline(__always)
    func begin(_ request: Request, times: RequestTimes, timeout: Interval) {
        number = request.number
        reply = request.reply
        self.times = times
        deadline = times.served + timeout
        traits = BatchTraits()
        topics.clear()
        slots.clear()
        unfinished = 0
        throttleMs = 0
    }

    /// Frees the memory of a finished request, if that had many partitions.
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
        _ reader: inout ProduceRequestReader, of request: Request, table: TopicTable, recent: inout RecentTopics
    ) throws {
        acks = reader.acks
        transactionalID = reader.transactionalId
        var nameBytes = 0
        while let named = try reader.nextTopic() {
            guard named.partitionCount > 0 else { continue }
            nameBytes += named.name.count * named.partitionCount
            let topic = ProducedTopic(
                name: named.name, id: named.topicId, partitionCount: named.partitionCount, of: request, table: table,
                recent: &recent)
            let topicTraits = topic.traits
            topics.append(topic)
            while let row = try reader.nextPartition() {
                let records = row.records(in: request.body) ?? PendingProduce.noRecords
                addSlot(for: records, partition: row.index, topicTraits: topicTraits)
            }
        }
        guard slots.count > 1 else { return }
        try RequestLimits(table).check(nameBytes: nameBytes)
        if mayRepeatPartitions { removeRepeatedPartitions() }
    }

    @inline(__always)
    private func addSlot(for records: UnsafeMutableRawBufferPointer, partition: Int32, topicTraits: BatchTraits) {
        let batchTraits = topicTraits.union(BatchTraits(records: UnsafeRawBufferPointer(records)))
        traits.formUnion(batchTraits)
        slots.append(Slot(records: records, outcome: ProducedPartition(index: partition), traits: batchTraits))
    }

    /// Whether a partition may occur twice. It allocates nothing, unlike the exact search.
    ///
    /// Each partition is mapped to one of 4,096 bits, and those of a topic to consecutive ones. If no bit is hit twice,
    /// no partition is repeated.
    private var mayRepeatPartitions: Bool {
        var seen = SIMD64<UInt64>.zero
        var slot = 0
        for index in topics.indices {
            let firstBit = Int(truncatingIfNeeded: topics[index].entry?.id.low ?? 0)
            for _ in 0..<topics[index].partitionCount {
                let bit = (firstBit &+ Int(slots[slot].outcome.index)) & 4_095
                let mask: UInt64 = 1 << (bit % 64)
                if seen[bit / 64] & mask != 0 { return true }
                seen[bit / 64] |= mask
                slot += 1
            }
        }
        return false
    }

    private func removeRepeatedPartitions() {
        var mentioned: Set<ProducedTopic.Mention> = []
        var kept: [Slot] = []
        var end = slots.count
        for index in topics.indices.reversed() {
            let start = end - topics[index].partitionCount
            for slot in slots[start..<end].reversed() {
                let isLastMention = mentioned.insert(topics[index].mention(slot.outcome.index)).inserted
                if isLastMention {
                    kept.append(slot)
                } else {
                    topics[index].partitionCount -= 1
                }
            }
            end = start
        }
        guard kept.count < slots.count else { return }
        slots = kept.reversed()
        topics.removeAll { $0.partitionCount == 0 }
        traits = slots.reduce(BatchTraits()) { $0.union($1.traits) }
    }

    /// Refuses the topics to which the client may not write.
    @inline(__always)
    func authorize(_ access: Access) {
        for index in topics.indices { topics[index].authorize(access) }
    }

    /// Records the topics that are written, for DescribeUsage.
    @inline(__always)
    func recordTopics(in activity: inout ClientActivity) {
        for index in topics.indices where topics[index].refusal == .none {
            if let entry = topics[index].entry { activity.writes.recordUse(of: entry.metrics) }
        }
    }

    /// Counts the batches with their records and bytes, for DescribeUsage.
    @inline(__always)
    func countBatches(in counters: inout ClientCounters) {
        for slot in slots.indices { counters.countBatch(UnsafeRawBufferPointer(slots[slot].records)) }
    }

    // MARK: Appending

    /// Calls `append` for each batch that is due, and keeps the outcome that it returns. Batches of topics that cannot
    /// be written are refused without a call.
    @inline(__always)
    func forEachDueBatch(
        on host: PartitionHost,
        append: (_ slot: Int, TopicEntry, _ partition: Int32, UnsafeMutableRawBufferPointer) -> ProducedPartition
    ) {
        var end = 0
        for index in topics.indices {
            let start = end
            end += topics[index].partitionCount
            guard topics[index].refusal == .none, let entry = topics[index].entry else {
                refuse(start..<end, of: topics[index], on: host)
                continue
            }
            for slot in start..<end where slots[slot].isDue {
                let outcome = append(slot, entry, slots[slot].outcome.index, slots[slot].records)
                if outcome.isWaiting { unfinished += 1 }
                slots[slot].apply(outcome)
            }
        }
    }

    /// Returns how a slot's batch is appended, with the token by which its acknowledgement finds the slot again.
    @inline(__always)
    func options(forSlot slot: Int, shard: ShardIndex, session: UInt64, owner: StateOwner, prepared: PreparedBatch?)
        -> ProduceOptions
    {
        let token = AcknowledgementToken(
            shard: shard, slot: Int32(truncatingIfNeeded: slot), session: session, request: number)
        return ProduceOptions(version: version, acks: acks, token: token, owner: owner, prepared: prepared)
    }

    @inline(never)
    private func refuse(_ refused: Range<Int>, of topic: ProducedTopic, on host: PartitionHost) {
        if let awaited = topic.awaitedTopic {
            for slot in slots[refused] where slot.isDue {
                host.refusedBatches.add(slot.records, topic: awaited, partition: slot.outcome.index)
            }
        }
        for slot in refused { slots[slot].refuse(with: topic.refusal) }
    }

    /// Refuses all batches with the same error.
    func fail(_ error: ErrorCode) {
        for slot in slots.indices { slots[slot].refuse(with: error) }
    }

    // MARK: Outcomes

    /// Updates a partition whose outcome is awaited. Returns true if no other outcome is awaited any more.
    @inline(__always)
    func change(_ slot: Int, by body: (inout ProducedPartition) -> Void) -> Bool {
        guard slots[slot].outcome.isWaiting else { return false }
        body(&slots[slot].outcome)
        if slots[slot].outcome.isWaiting { return false }
        unfinished -= 1
        return unfinished == 0
    }

    /// Runs `completion`. It is called once, when all outcomes are known.
    @inline(__always)
    func complete() -> Completed {
        guard let completion else { return .wholeRequest }
        self.completion = nil
        return completion(self)
    }

    /// Fails the partitions whose outcomes are still awaited.
    func timeOut() {
        for slot in slots.indices where slots[slot].outcome.isWaiting { slots[slot].outcome.fail(.requestTimedOut) }
        unfinished = 0
    }

    /// The error of the first partition that failed.
    var firstError: ErrorCode? { slots.first { $0.outcome.error != .none }?.outcome.error }

    /// Counts the error codes of the response, and reports the refusals among them.
    @inline(__always)
    func countErrors(on session: ClientSession) {
        var hasErrors = false
        for slot in slots.indices {
            let error = slots[slot].outcome.error
            session.count(error, in: .produce)
            if error != .none { hasErrors = true }
        }
        if hasErrors { reportRefusals(on: session) }
    }

    /// Reports the batches that are known to be refused. It is called once, when the request ends.
    @inline(never)
    func reportRefusals(on session: ClientSession) {
        var end = 0
        for topic in topics {
            let start = end
            end += topic.partitionCount
            let name = topic.name
            for slot in slots[start..<end] {
                let write = RefusedWrite(outcome: slot.outcome, topic: name, expectsResponse: acks != 0)
                if let write { session.report(write) }
            }
        }
    }

    // MARK: The response

    /// Whether the response can name the leader of a partition that this broker does not lead.
    var canNameLeaders: Bool {
        version >= 10 && slots.indices.contains { LeaderHints.areDue(after: slots[$0].outcome.error) }
    }

    /// Writes the body of the response.
    ///
    /// - Parameter hints: given if `canNameLeaders`.
    func encode(into output: inout ByteWriter, hints: consuming LeaderHints?) throws(EncodeError) {
        var writer = ProduceResponseWriter(version: version, topicCount: topics.count, into: &output)
        var slot = 0
        for index in topics.indices {
            topics[index].begin(in: &writer, output: &output)
            for _ in 0..<topics[index].partitionCount {
                defer { slot += 1 }
                if slots[slot].outcome.details == nil, hints == nil {
                    writer.partition(
                        index: slots[slot].outcome.index, errorCode: slots[slot].outcome.error,
                        baseOffset: slots[slot].outcome.baseOffset,
                        logAppendTimeMs: slots[slot].outcome.logAppendTimeMs,
                        logStartOffset: slots[slot].outcome.logStartOffset, into: &output)
                } else {
                    let produced = slots[slot].outcome
                    let leader = hints?.leader(of: produced.index, in: topics[index].entry, because: produced.error)
                    try writer.partition(ProduceResponsePartition(produced, leader: leader), into: &output)
                }
            }
            writer.endTopic(into: &output)
        }
        try writer.end(throttleTimeMs: throttleMs, nodeEndpoints: hints?.endpoints ?? [], into: &output)
    }
}

// MARK: Requests that are not plain

extension PendingProduce {
    struct Batch {
        let slot: Int
        let topic: TopicEntry
        let partition: Int32
        let records: UnsafeRawBufferPointer
        let traits: BatchTraits
    }

    /// The batches for topics that can be written.
    var batches: [Batch] {
        var batches: [Batch] = []
        var end = 0
        for topic in topics {
            let start = end
            end += topic.partitionCount
            guard topic.refusal == .none, let entry = topic.entry else { continue }
            for slot in start..<end {
                let batch = Batch(
                    slot: slot, topic: entry, partition: slots[slot].outcome.index,
                    records: UnsafeRawBufferPointer(slots[slot].records), traits: slots[slot].traits)
                batches.append(batch)
            }
        }
        return batches
    }

    /// Returns what `read` has found, in a form that outlasts the tick.
    func layout(in request: Request) -> ProduceLayout {
        let batches = slots.map { slot in
            let bytes = request.range(of: UnsafeRawBufferPointer(slot.records))
            return ProduceLayout.Batch(partition: slot.outcome.index, bytes: bytes)
        }
        return ProduceLayout(
            acks: acks, timeout: deadline - times.served, transactionalID: transactionalID.map(request.range(of:)),
            topics: topics, batches: batches)
    }

    /// Takes the place of `read` for a request that is delivered again. Its topics are looked up anew.
    func restore(_ layout: ProduceLayout, of request: Request, table: TopicTable, recent: inout RecentTopics) {
        acks = layout.acks
        transactionalID = layout.transactionalID.map { UnsafeRawBufferPointer(request.field(at: $0)) }
        for earlier in layout.topics {
            let topic = earlier.lookedUpAgain(for: request, table: table, recent: &recent)
            topics.append(topic)
            let start = slots.count
            for batch in layout.batches[start..<start + topic.partitionCount] {
                addSlot(for: request.field(at: batch.bytes), partition: batch.partition, topicTraits: topic.traits)
            }
        }
    }

    func refuse(_ batch: Batch, with error: ErrorCode, details: ProduceErrorDetails) {
        slots[batch.slot].refuse(with: error)
        slots[batch.slot].outcome.details = details
    }

    /// Refuses the batches from a slot on, except those that have an error already.
    func refuseBatches(from first: Int, with error: ErrorCode) {
        for slot in first..<slots.count where slots[slot].outcome.error == .none { slots[slot].refuse(with: error) }
    }

    /// Returns the fewest slots from `first` on whose due batches have so many bytes, or else all that remain.
    func slots(from first: Int, reaching bytes: Int) -> Range<Int> {
        var end = first
        var sum = 0
        while end < slots.count, sum < bytes {
            if slots[end].isDue { sum += slots[end].records.count }
            end += 1
        }
        return first..<end
    }

    /// Leaves the batches of other parts to their own turns.
    func skipBatches(outside part: Range<Int>) {
        for slot in slots.indices where !part.contains(slot) { slots[slot].isDue = false }
    }

    func outcomes(in part: Range<Int>) -> [ProducedPartition] { slots[part].map(\.outcome) }

    /// Gives the first slots the outcomes that they had in earlier parts.
    func replaceFirstOutcomes(with outcomes: [ProducedPartition]) {
        for (slot, outcome) in zip(slots.indices, outcomes) { slots[slot].outcome = outcome }
    }
}

extension ProduceResponsePartition {
    fileprivate init(_ produced: ProducedPartition, leader: LeaderIdAndEpoch?) {
        self.init(
            index: produced.index, errorCode: produced.error, baseOffset: produced.baseOffset,
            logAppendTimeMs: produced.logAppendTimeMs, logStartOffset: produced.logStartOffset,
            recordErrors: produced.details?.recordErrors ?? [], errorMessage: produced.details?.message,
            currentLeader: leader)
    }
}
