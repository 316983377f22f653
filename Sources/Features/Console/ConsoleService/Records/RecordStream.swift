import Admin
import Bytes
import HTTPServer
import KafkaClientCore
import KafkaConnections
import Metadata
import RegistryProtocol
import Runtime
import SchemaRegistry
import TextFormats
import TopicRecords

/// Follows a topic by server-sent events. The id of each event has the position behind it in every partition.
///
/// The reader is stopped while the client is behind, and while a new schema is loaded. Every second the login is checked again.
final class RecordStream {
    /// Binary data may look like a new schema id in each record.
    private static let maximumAwaitedSchemas = 256
    /// After so many the thread serves others. One response of compressed batches may have a gigabyte.
    private static let bytesBetweenEvents = 16 << 20
    private static var emptyPage: RecordPage { RecordPage(limit: 5_000, bytes: 512 << 10) }

    private let call: APICall
    private let query: RecordQuery
    private let body = HTTPBodyStream(capacity: 64 << 10)
    /// Where the last reader has stopped.
    private var position: RecordSelection
    private var reader: RangeReader?
    /// Records that are read, and not written to the body yet.
    private var page = RecordStream.emptyPage
    /// Offsets that the earlier readers found deleted, less those that the client was told of.
    private var deletedCount: Int64 = 0
    private var comparedBytes = 0
    private var decodingTime = DecodingTime()
    private var awaitedSchemas: Set<SchemaIdentifier> = []
    private var awaitsSchema = false
    private var awaitsClient = false
    private var hasEnded = false

    static func open(_ call: APICall, _ parameters: Parameters) throws {
        let query = try RecordQuery(call, parameters)
        let start = { (selection: RecordSelection) in
            try RecordQuery.checkPartitionCount(selection.ranges.count)
            if let partition = selection.unavailable.first {
                throw Problem(.serviceUnavailable, "partition \(partition) has no leader")
            }
            RecordStream(call, query, from: selection).start()
        }
        guard let id = call.request.http.headers["Last-Event-ID"], !id.isEmpty else {
            return try query.resolve(from: .latest, then: start)
        }
        guard let selection = Base64.decode(url: id.utf8).flatMap({ RecordSelection.decode($0, topic: call["topic"]) }),
            !selection.ranges.isEmpty, selection.unavailable.isEmpty
        else { throw Problem(.badRequest, "Last-Event-ID is not the id of an event") }
        query.resume(selection, then: start)
    }

    private init(_ call: APICall, _ query: RecordQuery, from selection: RecordSelection) {
        (self.call, self.query, position) = (call, query, selection)
        position.ranges = selection.ranges.mapValues { $0.lowerBound..<Int64.max }
    }

    private var loop: EventLoop { call.worker.loop }

    private func start() {
        var response = HTTPResponse(protected: .stream(body), type: "text/event-stream")
        // For nginx, which would hold events back.
        response.headers.add("X-Accel-Buffering", "no")
        call.respond(response)
        query.decoder.onMismatch = { [unowned self] in
            if awaitedSchemas.count < Self.maximumAwaitedSchemas, awaitedSchemas.insert($0.schema).inserted {
                awaitsSchema = true
            }
        }
        heartbeat()
    }

    /// Only a write shows that the client has gone.
    private func heartbeat() {
        send()
        guard !hasEnded else { return }
        loop.schedule(after: .seconds(1)) { [self] in refresh(then: heartbeat) }
    }

    private func refresh(then: @escaping () -> Void) {
        guard !hasEnded else { return }
        let admitted = loop.expect { [self] (outcome: Result<Caller, Problem>) in
            do { try apply(outcome.get()) } catch { return end(Problem(error)) }
            then()
        }
        call.worker.manager { [request = call.request] in $0.admit(request, then: admitted) }
    }

    private func apply(_ caller: Caller) throws {
        guard let count = caller.image.topics[position.topicID]?.partitions.count else { throw topicDeleted }
        query.decoder.client = caller.schemas
        guard query.partitions.partitions == nil, position.ranges.count < count else { return }
        try RecordQuery.checkPartitionCount(count)
        reader?.stop()
        let all = (0..<Int32(count)).map { (TopicPartition(topic: position.topic, partition: $0), 0..<Int64.max) }
        position.ranges.merge(all) { known, _ in known }
    }

    private var topicDeleted: Problem { Problem(ClientError.topicDeleted(position.topic)) }

    private func visit(_ record: ConsumedRecord, _ partition: TopicPartition) -> Bool {
        guard comparedBytes < Self.bytesBetweenEvents, !decodingTime.isUsedUp else {
            loop.perform(send)
            return false
        }
        comparedBytes += record.size
        let text = decodingTime.measure { [query] in
            query.filter.matches(record, in: partition) ? query.json(record, partition) : nil
        }
        guard let text else { return !awaitsSchema }
        if page.records.isEmpty { loop.perform(send) }
        return !awaitsSchema && page.append(text)
    }

    private func readerEnded(_ result: Result<Void, ClientError>) {
        guard let reader = reader.take() else { return }
        if case .failure(let error) = result { return end(Problem(error)) }
        position.ranges = reader.rest
        position.leaderEpochs = reader.leaderEpochs
        deletedCount += reader.deletedCount
        guard awaitsSchema else { return }
        refresh { [self] in
            awaitsSchema = false
            send()
        }
    }

    /// Writes an event, and reads on if the body takes it.
    private func send() {
        guard !hasEnded, !awaitsClient else { return }
        guard call.client.metadata.topics[position.topic]?.id ?? position.topicID == position.topicID else {
            return end(topicDeleted)
        }
        if let failure = query.decoder.failure { return end(Problem(failure)) }
        let deleted = deletedCount + (reader?.deletedCount ?? 0)
        switch body.write(event(deleted: deleted)) {
        case .closed: end(nil)
        case .full:
            awaitsClient = true
            reader?.stop()
            let drained = loop.expect { [self] (_: Void) in
                awaitsClient = false
                send()
            }
            body.whenDrained { drained(()) }
        case .accepted:
            (page, deletedCount, comparedBytes) = (Self.emptyPage, deletedCount - deleted, 0)
            decodingTime = DecodingTime()
            guard reader == nil, !awaitsSchema else { return }
            reader = RangeReader(
                position.ranges, leaderEpochs: position.leaderEpochs, client: call.client,
                isolationLevel: query.isolationLevel, fetchBytes: 128 << 10,
                visit: visit, completion: readerEnded)
        }
    }

    private func event(deleted: Int64) -> [UInt8] {
        var reached = position
        reached.ranges = reader?.rest ?? position.ranges
        reached.leaderEpochs = reader?.leaderEpochs ?? position.leaderEpochs
        let gap = deleted > 0 ? "event: gap\ndata: {\"deleted\":\(deleted)}\n\n" : ""
        var text = Array("\(gap)event: records\nid: \(Base64.encode(url: reached.encoded))\ndata: [".utf8)
        text.appendList(page.records) { $0 += $1 }
        text += "]\n\n".utf8
        return text
    }

    private func end(_ problem: Problem?) {
        guard !exchange(&hasEnded, with: true) else { return }
        body.finish(with: problem.map { Array("event: problem\ndata: \($0.json)\n\n".utf8) } ?? [])
        reader.take()?.stop()
        call.end(isReusable: false)
    }
}
