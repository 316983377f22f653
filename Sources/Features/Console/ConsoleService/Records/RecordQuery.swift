import Admin
import Bytes
import HTTPServer
import KafkaClientCore
import Records
import TextFormats
import TopicRecords

/// The parameters by which requests select and show records.
struct RecordQuery {
    /// Where a cursor has to fit into a URL or a header.
    static let maximumPartitions = 1_024
    private static let maximumRecordBytes = 4 << 20
    private static let maximumHeaders = 10_000

    let partitions: PartitionSelection
    let isolationLevel: IsolationLevel
    let limit: Int
    let decoder: SchemaDecoder
    let filter: RecordFilter
    private let call: APICall
    private let start: StartPosition?
    private let end: StartPosition
    private let cursor: String?
    private let asBase64: Bool

    init(_ call: APICall, _ parameters: Parameters) throws {
        self.call = call
        partitions = try parameters.partitions(of: call["topic"])
        isolationLevel =
            try parameters.choice("isolation", [("committed", .readCommitted), ("uncommitted", .readUncommitted)])
            ?? .readCommitted
        limit = try parameters.integer("limit", in: 1...1_000) ?? 100
        let (offset, time) = try (
            parameters.integer("offset", in: 0...Int64.max), parameters.time("time", nowMs: call.nowMs)
        )
        guard offset == nil || time == nil else { throw Problem(.badRequest, "give either 'offset' or 'time'") }
        start = offset.map(StartPosition.offset) ?? time.map(StartPosition.timestamp)
        end = try parameters.time("until", nowMs: call.nowMs).map(StartPosition.timestamp) ?? .latest
        cursor = try parameters.text("cursor")
        asBase64 = try parameters.choice("encoding", [("auto", false), ("base64", true)]) ?? false
        decoder = SchemaDecoder(call.caller.schemas, maximumBytes: Self.maximumRecordBytes)
        let key = try parameters.value("keyBase64", "base64") { $0.stringValue.flatMap(Base64.decode) }
        let positions = try parameters.positions(atMost: 1_000)
        filter = try RecordFilter(
            key: key ?? parameters.text("key").map { Array($0.utf8) }, text: parameters.text("text"),
            headers: parameters.list("header", of: "strings like NAME=VALUE", atMost: 16, \.stringValue) ?? [],
            fields: parameters.list(
                "where", of: "strings like user.id=7 or items[0].sku=A7, with no other operator", atMost: 16
            ) {
                $0.stringValue.flatMap(FieldCondition.init)
            } ?? [],
            offsets: positions.map { Dictionary(grouping: $0, by: \.partition).mapValues { Set($0.map(\.offset)) } },
            decoder: decoder)
    }

    static func checkPartitionCount(_ count: Int) throws {
        guard count > maximumPartitions else { return }
        throw Problem(.badRequest, "choose at most \(maximumPartitions) partitions with 'partition', or use a search")
    }

    /// Finds the offsets that the cursor has, or else those that the other parameters mean now.
    func resolve(from fallback: StartPosition = .earliest, then: @escaping (RecordSelection) throws -> Void) throws {
        guard let cursor else {
            return RecordSelection.resolve(
                partitions, from: start ?? fallback, until: end, isolationLevel: isolationLevel, client: call.client,
                completion: call.then(then))
        }
        resume(try RecordSelection(cursor: cursor, of: partitions.topic, call), then: then)
    }

    /// Checks that the topic of an earlier selection still exists.
    func resume(_ selection: RecordSelection, then: @escaping (RecordSelection) throws -> Void) {
        let found = call.then { (_: [TopicPartition]) in
            guard call.client.metadata.topics[selection.topic]?.id == selection.topicID else {
                throw Problem(.gone, "the position is of another topic, or of a deleted one with this name")
            }
            try then(selection)
        }
        call.admin.topics.find(
            PartitionSelection(topic: selection.topic, partitions: selection.ranges.keys.map(\.partition)),
            completion: found)
    }

    func search(_ selection: RecordSelection) -> RecordSearch {
        RecordSearch(selection, filter, isolationLevel: isolationLevel, client: call.client)
    }

    /// A small batch can hold a huge record, and escapes and schemas can multiply its size.
    func json(_ record: ConsumedRecord, _ partition: TopicPartition) -> [UInt8] {
        guard record.size <= Self.maximumRecordBytes, record.headers.count <= Self.maximumHeaders else {
            return JSON(members: [
                "topic": .string(partition.topic), "partition": .integer(partition.partition),
                "offset": .integer(record.offset),
                "timestamp": .integer(record.timestamp), "omitted": .integer(record.size), "headers": .array([]),
            ]).serialized
        }
        var text: [UInt8] = []
        if !asBase64 { text.appendJSON(record, partition, decoder.decode(record, of: partition) ?? [:]) }
        guard asBase64 || text.count > Self.maximumRecordBytes * 3 / 2 else { return text }
        text = []
        text.appendJSON(record, partition, [:], asBase64: true)
        return text
    }

    func nextCursor(_ rest: RecordSelection) -> JSON { rest.ranges.isEmpty ? .null : rest.cursor(call) }

    func progress(_ coverage: RecordSearch.Coverage) -> JSON {
        JSON(members: ["cursor": nextCursor(coverage.rest), "coverage": coverage.json])
    }
}

extension RecordSelection {
    private static let cursorLifetimeMs: Int64 = 24 * 3_600_000

    init(cursor: String, of topic: String, _ call: APICall) throws {
        guard let signed = call.caller.signer.verify(cursor, for: .cursor, nowMs: call.nowMs),
            let selection = RecordSelection.decode(signed.content, topic: topic)
        else { throw Problem(.badRequest, "the cursor is not valid, or has expired") }
        self = selection
    }

    func cursor(_ call: APICall) -> JSON {
        .string(call.caller.signer.sign(encoded, for: .cursor, until: call.nowMs + Self.cursorLifetimeMs))
    }
}
