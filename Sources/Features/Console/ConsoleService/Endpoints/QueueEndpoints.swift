import Admin
import Bytes
import HTTPServer
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import Runtime
import TextFormats
import TopicRecords

/// Share groups for languages without a share consumer, and redrives.
enum QueueEndpoints {
    private static let maximumJobs = 100
    private static let types: [(name: String, type: AcknowledgeType)] = [
        ("renew", .renew), ("release", .release), ("reject", .reject), ("accept", .accept),
    ]

    static var all: [Endpoint] {
        [
            Endpoint(.post, "/topics/{topic}/jobs", .take, takes: ["group", "limit", "waitMs", "encoding"], take),
            Endpoint(.post, "/topics/{topic}/acknowledgements", .acknowledge, takes: types.map(\.name), acknowledge),
            Endpoint(
                .post, "/groups/{group}/redrive",
                takes: ["key", "text", "header", "maxRedrives", "again", "dryRun", "force", "cursor"], redrive),
        ]
    }

    private static func take(_ call: APICall, _ parameters: Parameters) throws {
        let (topic, group, query) = try (call["topic"], parameters.requiredText("group"), RecordQuery(call, parameters))
        guard (1...255).contains(group.utf8.count) else {
            throw Problem(.badRequest, "'group' must have 1 to 255 bytes")
        }
        let limit = try parameters.integer("limit", in: 1...Int32(maximumJobs)) ?? 1
        let end = try call.worker.loop.now + .milliseconds(parameters.integer("waitMs", in: 0...20_000) ?? 1_000)
        let member = SessionlessMember(client: call.client, group: group)
        // The locks of what does not fit run out.
        var page = RecordPage(limit: maximumJobs, bytes: 16 << 20)
        func job(_ record: ConsumedRecord, _ key: PartitionKey, _ count: Int16) -> [UInt8] {
            let receipt = Receipt(holder: .init(group: group, member: member.id, partition: key), offset: record.offset)
                .token(call)
            return query.json(record, TopicPartition(topic: topic, partition: key.partition)).dropLast()
                + ",\"deliveryCount\":\(count),\"receipt\":\"\(receipt)\"}".utf8
        }
        let respond = call.then { (lockMs: Int32) in
            call.respond(HTTPResponse(records: page.records, JSON(members: ["lockMs": .integer(lockMs)])))
        }
        findLeaders(call) {
            member.take(
                limit, of: topic, until: end, visit: { record, key, count in page.append(job(record, key, count)) },
                completion: respond)
        }
    }

    private static func acknowledge(_ call: APICall, _ parameters: Parameters) throws {
        var parts: [Receipt.Holder: (acknowledgements: Acknowledgements, tokens: [String])] = [:]
        var seen: Set<String> = []
        for (name, type) in types {
            for token in try parameters.list(name, of: "receipts", atMost: maximumJobs, \.stringValue) ?? [] {
                guard let receipt = Receipt(token, call), seen.insert(token).inserted else {
                    throw Problem(.badRequest, "a receipt is not valid, or is given twice; nothing was acknowledged")
                }
                parts[receipt.holder, default: (Acknowledgements(), [])].acknowledgements.add(
                    type, receipt.offset...receipt.offset, in: receipt.holder.partition)
                parts[receipt.holder]?.tokens.append(token)
            }
        }
        findLeaders(call) {
            let outcomes = ResultCollector<ClientError?>(count: parts.count) { errors in
                let failed = zip(parts.values, errors).compactMap { part, error in
                    error.map { (tokens: part.tokens, error: $0) }
                }
                guard let first = failed.first?.error else { return call.respond(.noContent) }
                let isLost = [.broker(.invalidRecordState), .broker(.invalidRequest)].contains(first.code)
                var problem =
                    isLost
                    ? Problem(.conflict, "the lock has ended: \(first)", code: .invalidRecordState) : Problem(first)
                problem.records = .array(
                    failed.flatMap { part in
                        part.tokens.map {
                            JSON(members: ["receipt": .string($0), "error": .string(part.error.message)])
                        }
                    })
                call.fail(problem)
            }
            for (place, (holder, part)) in parts.enumerated() {
                SessionlessMember(client: call.client, group: holder.group, id: holder.member).acknowledge(
                    part.acknowledgements, in: holder.partition
                ) { outcomes.put($0, at: place) }
            }
        }
    }

    private static func findLeaders(_ call: APICall, then: @escaping () -> Void) {
        call.admin.topics.find(
            PartitionSelection(topic: call["topic"], partitions: nil),
            completion: call.then { (_: [TopicPartition]) in then() })
    }

    private static func redrive(_ call: APICall, _ parameters: Parameters) throws {
        var options = Redrive.Options()
        let headers = try parameters.list("header", of: "strings like NAME=VALUE", atMost: 16, \.stringValue)
        options.filter = try RecordFilter(
            key: parameters.text("key").map { Array($0.utf8) }, text: parameters.text("text"), headers: headers ?? [])
        options.maximumRedrives = try parameters.integer("maxRedrives", in: 1...1_000_000) ?? options.maximumRedrives
        options.includesSent = try parameters.flag("again")
        let isDryRun = try parameters.flag("dryRun")
        let isForced = try parameters.flag("force")
        let cursor = try parameters.text("cursor")
        func step(_ redrive: Redrive, otherReaders: [String] = [], warnings: [String] = []) {
            let respond = call.responding { (tally: Redrive.Tally) in
                tally.json.merging(
                    JSON(members: [
                        "topic": .string(redrive.rest.topic), "otherReaders": .strings(otherReaders),
                        "warnings": .strings(warnings),
                        "cursor": redrive.rest.ranges.isEmpty ? .null : redrive.rest.cursor(call),
                    ]))
            }
            let producer =
                isDryRun
                ? nil : call.user.producer(for: redrive.rest.topic, compression: RecordSearch.replayCompression)
            redrive.step(by: producer) { tally in respond(tally.failure.map(Result.failure) ?? .success(tally)) }
        }
        let opened = call.then { (redrive: Redrive) in
            if let cursor { try redrive.resume(at: RecordSelection(cursor: cursor, of: redrive.rest.topic, call)) }
            guard isDryRun ? cursor == nil : !isForced else { return step(redrive) }
            let found = call.then { (readers: [String]) in
                if isDryRun {
                    redrive.findWarnings(completion: call.then { step(redrive, otherReaders: readers, warnings: $0) })
                } else if !readers.isEmpty {
                    let names = readers.prefix(20).joined(separator: ", ")
                    throw Problem(.conflict, "other groups would get the records too, which needs 'force': \(names)")
                } else if let warning = redrive.repetitionWarning {
                    throw Problem(.conflict, "this needs 'force': \(warning)")
                } else {
                    step(redrive)
                }
            }
            redrive.findOtherReaders(completion: found)
        }
        Redrive.open(call["group"], options, client: call.client, completion: opened)
    }
}

/// Names one delivery of a job. It is signed, so that only who has taken the job can acknowledge it, at any broker.
private struct Receipt {
    struct Holder: Hashable {
        let group: String
        let member: String
        let partition: PartitionKey
    }

    let holder: Holder
    let offset: Int64

    func token(_ call: APICall) -> String {
        var writer = ByteWriter()
        writer.write(holder.partition.topicID)
        writer.write(holder.partition.partition)
        writer.write(offset)
        writer.write(Array("\(holder.member) \(holder.group)".utf8))
        return call.caller.signer.sign(writer.bytes, for: .receipt, until: call.nowMs + 24 * 3_600_000)
    }
}

extension Receipt {
    init?(_ token: String, _ call: APICall) {
        let receipt = try? call.caller.signer.verify(token, for: .receipt, nowMs: call.nowMs)?.content.withUnsafeBytes {
            bytes in
            var cursor = ByteCursor(bytes)
            let (partition, offset) = try (
                PartitionKey(topicID: cursor.uuid(), partition: cursor.int32()), cursor.int64()
            )
            let names = bytes.suffix(cursor.remaining).split(separator: UInt8(ascii: " "), maxSplits: 1).map {
                String(decoding: $0, as: UTF8.self)
            }
            return Receipt(
                holder: Holder(group: names.last ?? "", member: names.first ?? "", partition: partition), offset: offset
            )
        }
        guard let receipt else { return nil }
        self = receipt
    }
}
