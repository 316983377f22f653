import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletModelSupport
import MartletRecords
import MartletRuntime
import MartletTopicRecords

/// What one replica serves to a reader of committed records, from its start to its end.
struct CommittedRead: Sendable {
    /// The number of each record in the `RecordHistory`, by rising offset.
    private(set) var records: [(offset: Int64, number: Int)] = []
    private(set) var logStartOffset: Int64

    /// - Parameters:
    ///   - offsets: the bounds of the leader's log.
    ///   - isStable: whether the replica has to be stable up to their end. Otherwise it is read as far as it is.
    /// - Throws: `NotYet` if the replica does not serve them now.
    init(
        of partition: TopicPartition, _ offsets: Range<Int64>, isStable: Bool, on broker: Int32, _ client: SiteClient
    ) throws {
        // Each replica enforces retention for itself, so it may begin after the leader.
        var next = max(offsets.lowerBound, try client.logStartOffset(of: partition, on: broker))
        logStartOffset = next
        repeat {
            func fetch(waitMs: Int32) throws -> Page {
                try client.call { [next] links, done in
                    let connection = links.connection(to: broker)
                    Page.fetch(partition, from: next, waitMs: waitMs, connection, now: links.loop.now, completion: done)
                }
            }
            var page = try fetch(waitMs: 0)
            // The records may be on their way from the bucket.
            if page.nextOffset <= next, next < page.lastStableOffset { page = try fetch(waitMs: 2_000) }
            let place = "\(partition) on broker \(broker)"
            guard page.error == .none else { throw NotYet("\(place), from \(next) on: \(page.error)") }
            guard !isStable || page.lastStableOffset >= offsets.upperBound else {
                throw NotYet(
                    "\(place) is stable up to \(page.lastStableOffset) of \(offsets.upperBound), with the high watermark \(page.highWatermark)"
                )
            }
            if let problem = page.problem { throw ModelFailure("contents: \(place): \(problem)") }
            logStartOffset = page.logStartOffset
            let isAtEnd = next >= min(offsets.upperBound, page.lastStableOffset)
            // Compaction may have left a gap that reaches an open transaction.
            let isAtLastGap = page.nextOffset <= next && page.lastStableOffset < offsets.upperBound
            if isAtEnd || isAtLastGap { return }
            guard page.nextOffset > next else { throw NotYet("\(place) has nothing at \(next)") }
            records += page.records.filter { $0.offset >= next }
            next = page.nextOffset
        } while next < offsets.upperBound
    }
}

extension CommittedRead {
    typealias Row = (offset: Int64, number: Int)

    /// The ways in which the console and the HTTP API go through a topic.
    enum ConsoleView {
        /// From the newest record back.
        case pages
        case oldestMatches
        case newestMatches
    }

    /// The rows of one response, and the offsets that remain.
    private typealias Step = (records: [Row], rest: OffsetRanges)
    private static let rowsPerStep = 150

    /// What the console shows of a partition.
    init(of partition: TopicPartition, as view: ConsoleView, _ client: SiteClient) throws {
        let wanted = PartitionSelection(topic: partition.topic, partitions: [partition.partition])
        var rest: RecordSelection = try client.call {
            RecordSelection.resolve(wanted, isolationLevel: .readCommitted, client: $0.client, completion: $1)
        }
        guard try rest.ranges[partition]?.upperBound == client.bounds(of: partition).upperBound else {
            throw NotYet("\(partition) is not stable")
        }
        while !rest.ranges.isEmpty {
            let step: Step = try client.call { [rest] links, done in
                Self.readStep(of: rest, as: view, client: links.client, completion: done)
            }
            records = view == .oldestMatches ? records + step.records : step.records.reversed() + records
            rest.ranges = step.rest
        }
        guard zip(records, records.dropFirst()).allSatisfy({ $0.offset < $1.offset }) else {
            throw ModelFailure("contents: the console shows records of \(partition) twice, or out of order")
        }
        logStartOffset = try client.bounds(of: partition).lowerBound
    }

    private static func readStep(
        of selection: RecordSelection, as view: ConsoleView, client: Client, completion: @escaping AdminCompletion<Step>
    ) {
        switch view {
        case .pages:
            let merge = RecordMerge(selection.ranges, .newest, limit: rowsPerStep)
            PageReader(of: selection, client: client, isolationLevel: .readCommitted).read(
                merge, copy: row, completion: completion)
        case .oldestMatches:
            var found: [Row] = []
            RecordSearch(selection, RecordFilter(), isolationLevel: .readCommitted, client: client).step {
                guard found.count < rowsPerStep else { return false }
                found.append(row($0, $1))
                return true
            } completion: { result in
                completion(result.map { (found, $0.rest.ranges) })
            }
        case .newestMatches:
            let search = NewestFirstSearch<Row>(
                selection, filter: RecordFilter(), isolationLevel: .readCommitted, limit: rowsPerStep,
                maximumBytes: 1 << 20, client: client, makeCopier: { row },
                completion: { result in completion(result.map { ($0.records, $0.coverage.rest.ranges) }) })
            search.start()
        }
    }

    static func row(_ record: ConsumedRecord, _: TopicPartition) -> Row {
        (record.offset, Array(record.headers).first?.value.flatMap { Int(String(decoding: $0, as: UTF8.self)) } ?? -1)
    }
}

/// One fetch response without the records of aborted transactions.
private struct Page: Sendable {
    var error = ErrorCode.unknownTopicOrPartition
    var problem: String?
    var highWatermark: Int64 = -1
    var (logStartOffset, lastStableOffset, nextOffset): (Int64, Int64, Int64) = (-1, -1, -1)
    var records: [(offset: Int64, number: Int)] = []

    static func fetch(
        _ partition: TopicPartition, from offset: Int64, waitMs: Int32, _ connection: BrokerConnection,
        now: MonotonicTime,
        completion: @escaping (Result<Page, ClientError>) -> Void
    ) {
        let request = OutgoingRequest(apiKey: .fetch, versions: 12...12, deadline: now + .seconds(3)) {
            (writer, version) throws(EncodeError) in
            var parameters = FetchParameters()
            parameters.maxWaitMs = waitMs
            parameters.minBytes = 1
            parameters.maxBytes = 1 << 20
            parameters.isolationLevel = 1
            var request = try FetchRequestWriter(version: version, parameters: parameters, topicCount: 1, into: &writer)
            try request.beginTopic(name: partition.topic, topicId: .zero, partitionCount: 1, into: &writer)
            let wanted = FetchPartition(index: partition.partition, fetchOffset: offset, partitionMaxBytes: 1 << 20)
            request.partition(wanted, into: &writer)
            request.endTopic(into: &writer)
            try request.beginForgottenTopics(count: 0, into: &writer)
            try request.end(rackId: "", into: &writer)
        } complete: { received in
            completion(received.mapError { ClientError(.disconnected, "\($0)") }.map(Page.init))
        }
        connection.send(request)
    }

    private init(_ received: ReceivedResponse) {
        do {
            for topic in try FetchResponseView(received.body, version: received.version).topics {
                for partition in topic.partitions { try take(partition) }
            }
        } catch {
            problem = "\(error)"
        }
    }

    private mutating func take(_ partition: FetchResponseView.Partition) throws {
        let header = partition.header
        (error, logStartOffset, lastStableOffset) = (header.errorCode, header.logStartOffset, header.lastStableOffset)
        highWatermark = header.highWatermark
        guard let bytes = partition.records else { return }
        var (batches, aborted) = (RecordBatches(bytes), header.abortedTransactions ?? [])
        while let batch = try batches.next() {
            let header = batch.header
            guard batch.isChecksumValid else { throw ModelFailure("the batch at \(header.baseOffset) is damaged") }
            nextOffset = header.nextOffset
            let isBegun = { (transaction: FetchResponsePartition.AbortedTransaction) in
                transaction.producerId == header.producerId && transaction.firstOffset <= header.lastOffset
            }
            if header.attributes.isControl {
                if EndTransactionMarker(controlBatch: batch)?.outcome == .abort { aborted.removeAll(where: isBegun) }
            } else if !header.attributes.isTransactional || !aborted.contains(where: isBegun) {
                records += try CommittedRead.rows(of: batch)
            }
        }
    }
}

extension CommittedRead {
    /// The records of an uncompressed batch.
    static func rows(of batch: RecordBatchView) throws -> [Row] {
        var rows: [Row] = []
        var iterator = RecordIterator(batch.storedRecords, count: batch.header.recordCount)
        while let record = try iterator.next() {
            let offset = batch.header.offset(of: record)
            guard let text = Array(record.headers).first?.value, let number = Int(String(decoding: text, as: UTF8.self))
            else { throw ModelFailure("nobody wrote the record at \(offset)") }
            rows.append((offset, number))
        }
        return rows
    }
}
