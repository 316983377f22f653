import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol
import MartletRecords

/// What a request says about a record. Only ShareAcknowledge can express the cases other than `standard`.
package enum ShareAcknowledgement: Equatable {
    case standard(AcknowledgeType)
    /// Gives back a record that no application has got. Martlet does not count its delivery. Kafka sees a release.
    case withdrawal
    /// A release with a pause that replaces the group's backoff, or with a reason in case this was the last delivery.
    case release(delayMs: Int32?, reason: String?)
    /// A rejection with a reason for the dead letter.
    case rejection(reason: String)
    /// An operator's action, which needs no lock.
    case resolution(DeadRecordAction)

    /// Makes a worker's acknowledgement.
    ///
    /// - Parameters:
    ///   - delayMs: counts only for a release.
    ///   - reason: counts only for a release or a rejection.
    package init(_ type: AcknowledgeType, delayMs: Int32? = nil, reason: String?) {
        let reason = reason.map(FailureReason.shortened)
        if type == .reject, let reason {
            self = .rejection(reason: reason)
        } else if type == .release, delayMs != nil || reason != nil {
            self = .release(delayMs: delayMs, reason: reason)
        } else {
            self = .standard(type)
        }
    }

    fileprivate var reason: String? {
        switch self {
        case .release(_, let reason): reason
        case .rejection(let reason): reason
        case .standard, .withdrawal, .resolution: nil
        }
    }

    fileprivate var typeNumber: Int8 {
        switch self {
        case .standard(let type): type.rawValue
        case .withdrawal, .release: AcknowledgeType.release.rawValue
        case .rejection: AcknowledgeType.reject.rawValue
        case .resolution(let action): action.rawValue
        }
    }
}

/// The acknowledgements of one request. A later one replaces an earlier one of the same record.
struct Acknowledgements {
    fileprivate struct Batch {
        var offsets: ClosedRange<Int64>
        let acknowledgement: ShareAcknowledgement
    }

    private var byOffset: [TopicIDPartition: [Int64: Batch]] = [:]
    private(set) var hasRenewal = false
    /// Whether one has a field that only ShareAcknowledge can express: it is a withdrawal, or has a reason.
    private(set) var hasOwnFields = false

    var isEmpty: Bool { byOffset.isEmpty }
    var partitions: some Sequence<TopicIDPartition> { byOffset.keys }

    mutating func add(_ acknowledgement: ShareAcknowledgement, _ offsets: ClosedRange<Int64>, in key: TopicIDPartition)
    {
        byOffset[key, default: [:]][offsets.lowerBound] = Batch(offsets: offsets, acknowledgement: acknowledgement)
        if acknowledgement == .standard(.renew) { hasRenewal = true }
        if acknowledgement == .withdrawal || acknowledgement.reason != nil { hasOwnFields = true }
    }

    mutating func add(_ type: AcknowledgeType, _ offsets: ClosedRange<Int64>, in key: TopicIDPartition) {
        add(.standard(type), offsets, in: key)
    }

    mutating func withdraw(_ offsets: ClosedRange<Int64>, in key: TopicIDPartition) {
        add(.withdrawal, offsets, in: key)
    }

    mutating func add(_ unused: UnusedOffsets, in key: TopicIDPartition) {
        for offsets in unused.gaps { add(.gap, offsets, in: key) }
        for offsets in unused.declined { withdraw(offsets, in: key) }
    }

    fileprivate func batches(of key: TopicIDPartition) -> [Batch] {
        var batches: [Batch] = []
        for (first, next) in byOffset[key, default: [:]].sorted(by: { $0.key < $1.key }) {
            if let previous = batches.last, previous.offsets.upperBound == first &- 1,
                previous.acknowledgement == next.acknowledgement
            {
                batches[batches.count - 1].offsets = previous.offsets.lowerBound...next.offsets.upperBound
            } else {
                batches.append(next)
            }
        }
        return batches
    }
}

/// The offsets of a partition that a fetch has acquired, and that no application gets.
struct UnusedOffsets {
    /// They have no record.
    var gaps: [ClosedRange<Int64>] = []
    /// The first record that was not wanted, and all offsets after it.
    var declined: [ClosedRange<Int64>] = []
}

extension ShareFetchRequest {
    init(
        group: String, member: String, adding added: Set<TopicIDPartition>,
        _ acknowledgements: Acknowledgements = Acknowledgements()
    ) {
        self.init(
            groupId: group, memberId: member, minBytes: 1, maxBytes: 4 << 20,
            shareAcquireMode: ShareAcquireMode.recordLimit.rawValue, skipsGaps: true)
        topics = Dictionary(grouping: added.union(acknowledgements.partitions), by: \.topicID).map { id, keys in
            var topic = FetchTopic()
            topic.topicId = id
            topic.partitions = keys.map { key in
                var row = FetchPartition()
                row.partitionIndex = key.partition
                row.acknowledgementBatches = acknowledgements.batches(of: key).map {
                    var batch = AcknowledgementBatch()
                    batch.firstOffset = $0.offsets.lowerBound
                    batch.lastOffset = $0.offsets.upperBound
                    batch.acknowledgeTypes = [$0.acknowledgement.typeNumber]
                    return batch
                }
                return row
            }
            return topic
        }
    }

    mutating func forget(_ keys: Set<TopicIDPartition>) {
        forgottenTopicsData = Dictionary(grouping: keys, by: \.topicID).map {
            ForgottenTopic(topicId: $0, partitions: $1.map(\.partition))
        }
    }
}

extension ShareAcknowledgeRequest {
    init(group: String, member: String, _ acknowledgements: Acknowledgements) {
        self.init(groupId: group, memberId: member, isRenewAck: acknowledgements.hasRenewal)
        for (id, keys) in Dictionary(grouping: acknowledgements.partitions, by: \.topicID) {
            var topic = AcknowledgeTopic()
            topic.topicId = id
            for key in keys {
                var row = AcknowledgePartition()
                row.partitionIndex = key.partition
                for fields in acknowledgements.batches(of: key) {
                    var batch = AcknowledgementBatch()
                    batch.firstOffset = fields.offsets.lowerBound
                    batch.lastOffset = fields.offsets.upperBound
                    batch.acknowledgeTypes = [fields.acknowledgement.typeNumber]
                    batch.isUndelivered = fields.acknowledgement == .withdrawal
                    if case .release(let delay?, _) = fields.acknowledgement { batch.releaseDelayMs = delay }
                    batch.failureReason = fields.acknowledgement.reason
                    row.acknowledgementBatches.append(batch)
                }
                topic.partitions.append(row)
            }
            topics.append(topic)
        }
    }
}

extension ShareAcknowledgeResponse {
    var errors: [TopicIDPartition: (code: ErrorCode, message: String?)] {
        let rows = responses.flatMap { topic in
            topic.partitions.map {
                (
                    TopicIDPartition(topicID: topic.topicId, partition: $0.partitionIndex),
                    (code: $0.errorCode, message: $0.errorMessage)
                )
            }
        }
        return Dictionary(rows) { $1 }
    }
}

extension ShareFetchResponse {
    var rows: [(key: TopicIDPartition, row: PartitionData)] {
        responses.flatMap { topic in
            topic.partitions.map { (TopicIDPartition(topicID: topic.topicId, partition: $0.partitionIndex), $0) }
        }
    }
}

extension ShareFetchResponse.PartitionData {
    /// Visits the acquired records with their delivery counts. The batches may have others too.
    ///
    /// - Parameter visit: returns false to decline this record and those after it.
    /// - Returns: the offsets that the caller has to acknowledge itself.
    /// - Throws: the partition's error, or that a batch is damaged. Then the locks of the other records run out.
    func forEachRecord(of partition: TopicPartition, _ scratch: CodecScratch, _ visit: (ConsumedRecord, Int16) -> Bool)
        throws(ClientError) -> UnusedOffsets
    {
        guard errorCode == .none else { throw ClientError(errorCode, errorMessage, doing: "reading \(partition)") }
        var open = acquiredRecords.filter { 0 <= $0.firstOffset && $0.lastOffset < .max }.sorted {
            $0.firstOffset < $1.firstOffset
        }[...]
        var unused = UnusedOffsets()
        func pass(to offset: Int64) {
            while let range = open.first, range.firstOffset < offset || range.firstOffset > range.lastOffset {
                if range.firstOffset <= range.lastOffset {
                    unused.gaps.append(range.firstOffset...min(range.lastOffset, offset - 1))
                }
                if range.lastOffset < max(offset, range.firstOffset) {
                    open.removeFirst()
                } else {
                    open[open.startIndex].firstOffset = offset
                }
            }
        }
        defer { scratch.trim() }
        do {
            try records.withUnsafeBytes { bytes in
                var batches = RecordBatches(bytes)
                while let batch = try batches.next() {
                    guard batch.isChecksumValid, let codec = batch.header.attributes.compression else {
                        throw DamagedBatch()
                    }
                    let unpacked = try scratch.decompress(
                        batch.storedRecords, codec, limit: ConsumerConfiguration().maximumDecompressedBytes)
                    var stored = RecordIterator(unpacked, count: batch.header.recordCount)
                    while !batch.header.attributes.isControl, !open.isEmpty,
                        let record = try stored.next().map({ ConsumedRecord($0, in: batch.header) })
                    {
                        pass(to: record.offset)
                        guard let range = open.first, range.firstOffset == record.offset else { continue }
                        guard visit(record, range.deliveryCount) else {
                            unused.declined = open.filter { $0.firstOffset <= $0.lastOffset }.map {
                                $0.firstOffset...$0.lastOffset
                            }
                            return
                        }
                        open[open.startIndex].firstOffset += 1
                    }
                    pass(to: batch.header.nextOffset)
                }
            }
        } catch {
            throw ClientError(
                .malformedResponse, "\(partition) cannot be read at offset \(open.first?.firstOffset ?? -1): \(error)")
        }
        return unused
    }
}

extension ClientError {
    /// nil for a success.
    init?(acknowledging outcome: (code: ErrorCode, message: String?)?) {
        guard outcome?.code != ErrorCode.none else { return nil }
        let error =
            outcome.map { ClientError($0.code, $0.message, doing: "acknowledging records") }
            ?? .leftOut("an acknowledged partition")
        self = error.isRetriable || outcome == nil ? error.inDoubt : error
    }
}

extension Client {
    func partition(_ key: TopicIDPartition) -> TopicPartition? {
        metadata.topicName(key.topicID).map { TopicPartition(topic: $0, partition: key.partition) }
    }
}
