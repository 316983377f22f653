import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletRuntime
import MartletScriptedLinks

/// A leader that serves followers from logs in memory, with sessions and long polls as Kafka has them.
final class FakeLeader: ScriptedBroker {
    let address: BrokerAddress
    var isUp = true
    var links: [ScriptedLink] = []
    let topicID = UUID(high: 1, low: 1)
    var logs: [Int32: FakeLog] = [:]
    var epoch: Int32 = 1
    /// Partitions that get this error.
    var errors: [Int32: ErrorCode] = [:]
    /// Fetch requests as they came, but for those without partitions outside of a session.
    private(set) var fetches: [FetchSummary] = []
    /// How far the follower has each partition durably, as its requests say.
    private(set) var progress: [Int32: Int64] = [:]

    struct FetchSummary: Equatable {
        var sessionEpoch: Int32
        var named: [Int32] = []
        var forgotten: [Int32] = []
        var replica: Int32
        var replicaEpoch: Int64
    }

    private struct Session {
        var nextEpoch: Int32 = 1
        var partitions: [Int32: FetchPartition] = [:]
    }

    private var sessions: [Int32: Session] = [:]
    private var nextSession: Int32 = 100
    private var parked: (session: Int32, correlationID: Int32, version: Int16, link: ScriptedLink, number: Int)?
    private var nextPark = 0
    private let loop: ScriptedLoop

    init(_ loop: ScriptedLoop, port: UInt16 = 9092, logs: [Int32: FakeLog]) {
        self.loop = loop
        self.logs = logs
        address = BrokerAddress(host: "leader", port: port)
        loop.brokers[address] = self
    }

    func append(_ values: ClosedRange<Int64>, to partition: Int32) {
        logs[partition, default: FakeLog()].append(values, epoch: epoch)
        respondToParked(isDue: false)
    }

    func forgetSessions() {
        respondToParked(isDue: true)
        sessions = [:]
    }

    /// Closes all connections, and refuses new ones until `isUp` is set again.
    func stop() {
        isUp = false
        parked = nil
        for link in links { link.drop("the leader has stopped") }
    }

    func receive(_ frame: [UInt8], _ link: ScriptedLink) {
        // As a broker does that has another request behind a fetch of a follower.
        respondToParked(isDue: true)
        frame.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            do {
                let header = try RequestHeader(from: &cursor)
                try serve(header, cursor.rest, link)
            } catch {
                preconditionFailure("the follower sent what is no request: \(error)")
            }
        }
    }

    private func serve(_ header: RequestHeader, _ body: UnsafeRawBufferPointer, _ link: ScriptedLink) throws {
        var cursor = ByteCursor(body)
        let version = header.requestApiVersion
        switch header.apiKey {
        case .apiVersions:
            var response = ApiVersionsResponse()
            response.apiKeys = ApiVersionTable.all.map { row in
                var range = ApiVersionsResponse.ApiVersion()
                range.apiKey = row.key.rawValue
                (range.minVersion, range.maxVersion) = (
                    row.advertisedVersions.lowerBound, row.advertisedVersions.upperBound
                )
                return range
            }
            try respond(header, link) { try response.encode(into: &$0, version: version) }
        case .listOffsets:
            let response = offsets(try ListOffsetsRequest(from: &cursor, version: version))
            try respond(header, link) { try response.encode(into: &$0, version: version) }
        case .fetch: try fetch(header, FetchRequestView(body, version: version), link)
        default: preconditionFailure("the follower sent \(header.requestApiKey)")
        }
    }

    private func respond(_ header: RequestHeader, _ link: ScriptedLink, _ body: (inout ByteWriter) throws -> Void)
        throws
    {
        guard let key = header.apiKey else { return }
        var writer = ByteWriter()
        ResponseHeader(correlationId: header.correlationId).encode(
            into: &writer, headerVersion: key.responseHeaderVersion(header.requestApiVersion))
        try body(&writer)
        link.respond(writer.bytes)
    }

    private func offsets(_ request: ListOffsetsRequest) -> ListOffsetsResponse {
        var response = ListOffsetsResponse()
        response.topics = request.topics.map { asked in
            var topic = ListOffsetsResponse.ListOffsetsTopicResponse()
            topic.name = asked.name
            topic.partitions = asked.partitions.map { asked in
                var row = ListOffsetsResponse.ListOffsetsPartitionResponse()
                let log = logs[asked.partitionIndex] ?? FakeLog()
                row.partitionIndex = asked.partitionIndex
                row.offset = asked.timestamp == -2 ? log.start : log.end
                return row
            }
            return topic
        }
        return response
    }

    // MARK: Fetch

    private func fetch(_ header: RequestHeader, _ request: FetchRequestView, _ link: ScriptedLink) throws {
        let (parameters, version) = (request.parameters, header.requestApiVersion)
        if parameters.sessionEpoch == -1 {
            return try respond(header, link) { writer in
                try FetchResponseWriter(version: version, topicCount: 0, into: &writer).end(into: &writer)
            }
        }
        var summary = FetchSummary(
            sessionEpoch: parameters.sessionEpoch, replica: parameters.replicaId, replicaEpoch: parameters.replicaEpoch)
        for topic in request.topics { summary.named += topic.partitions.map(\.index) }
        for topic in request.forgottenTopics { summary.forgotten += topic.partitions.map(\.index) }
        fetches.append(summary)
        var id = parameters.sessionId
        if parameters.sessionEpoch == 0 {
            sessions[id] = nil
            id = nextSession
            nextSession += 1
            sessions[id] = Session()
        }
        guard var session = sessions[id], parameters.sessionEpoch == 0 || session.nextEpoch == parameters.sessionEpoch
        else {
            return try respond(header, link) { writer in
                try FetchResponseWriter(
                    version: version, errorCode: .fetchSessionIdNotFound, topicCount: 0, into: &writer
                )
                .end(into: &writer)
            }
        }
        if parameters.sessionEpoch > 0 { session.nextEpoch += 1 }
        for partition in summary.forgotten { session.partitions[partition] = nil }
        for topic in request.topics {
            precondition(topic.topicId == topicID, "the follower asks for another topic")
            for partition in topic.partitions { session.partitions[partition.index] = partition }
        }
        sessions[id] = session
        nextPark += 1
        parked = (id, header.correlationId, version, link, nextPark)
        respondToParked(isDue: parameters.sessionEpoch == 0)
        let number = nextPark
        _ = loop.schedule(after: .milliseconds(Int64(parameters.maxWaitMs))) { [weak self] in
            if self?.parked?.number == number { self?.respondToParked(isDue: true) }
        }
    }

    private func respondToParked(isDue: Bool) {
        guard let parked, let session = sessions[parked.session] else { return }
        let rows = session.partitions.values.sorted { $0.index < $1.index }.map(read)
        let news = rows.filter {
            !$0.records.isEmpty || $0.header.errorCode != .none || $0.header.divergingEpoch != nil
        }
        guard isDue || !news.isEmpty else { return }
        self.parked = nil
        let told = session.nextEpoch == 1 ? rows : news
        var writer = ByteWriter()
        ResponseHeader(correlationId: parked.correlationID).encode(
            into: &writer, headerVersion: ApiKey.fetch.responseHeaderVersion(parked.version))
        var response = FetchResponseWriter(
            version: parked.version, sessionId: parked.session, topicCount: told.isEmpty ? 0 : 1, into: &writer)
        if !told.isEmpty {
            response.beginTopic(
                name: UnsafeRawBufferPointer(start: nil, count: 0), topicId: topicID, partitionCount: told.count,
                into: &writer)
            for row in told {
                row.records.withUnsafeBytes { response.partition(row.header, records: $0, into: &writer) }
            }
            response.endTopic(into: &writer)
        }
        do { try response.end(into: &writer) } catch { preconditionFailure("\(error)") }
        parked.link.respond(writer.bytes)
    }

    private func read(_ wanted: FetchPartition) -> (header: FetchResponsePartition, records: [UInt8]) {
        var header = FetchResponsePartition(index: wanted.index, errorCode: errors[wanted.index] ?? .none)
        guard header.errorCode == .none, let log = logs[wanted.index] else { return (header, []) }
        if wanted.currentLeaderEpoch != epoch {
            header.errorCode = wanted.currentLeaderEpoch < epoch ? .fencedLeaderEpoch : .unknownLeaderEpoch
            return (header, [])
        }
        (header.highWatermark, header.logStartOffset) = (log.end, log.start)
        if wanted.lastFetchedEpoch >= 0, let end = log.end(of: wanted.lastFetchedEpoch),
            end.epoch.rawValue < wanted.lastFetchedEpoch || end.endOffset < wanted.fetchOffset
        {
            header.divergingEpoch = .init(epoch: end.epoch.rawValue, endOffset: end.endOffset)
            return (header, [])
        }
        guard wanted.fetchOffset >= log.start, wanted.fetchOffset <= log.end else {
            header.errorCode = .offsetOutOfRange
            return (header, [])
        }
        progress[wanted.index] = wanted.fetchOffset
        let limit = max(Int(wanted.partitionMaxBytes) / FakeRecord.size, 1)
        return (header, FakeRecord.bytes(of: log.records[Int(wanted.fetchOffset - log.start)...].prefix(limit)))
    }
}
