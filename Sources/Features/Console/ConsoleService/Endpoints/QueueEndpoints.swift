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
    private typealias FailedReceipt = (token: String, error: ClientError)

    fileprivate static let maximumJobs = 100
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
        let response = JobsResponse(to: call, query: query, group: group, member: member.id)
        let take = SessionlessTake(by: member, for: response, limit: limit, until: end) { error in
            call.end(isReusable: error == nil && !response.isServerError)
        }
        findLeaders(call) { take.start(topic: topic) }
    }

    private static func acknowledge(_ call: APICall, _ parameters: Parameters) throws {
        var byHolder: [Receipt.Holder: [Int64: (type: AcknowledgeType, token: String)]] = [:]
        for (name, type) in types {
            for token in try parameters.list(name, of: "receipts", atMost: maximumJobs, \.stringValue) ?? [] {
                guard let receipt = Receipt(token, call), byHolder[receipt.holder]?[receipt.offset] == nil else {
                    throw Problem(.badRequest, "a receipt is not valid, or is given twice; nothing was acknowledged")
                }
                byHolder[receipt.holder, default: [:]][receipt.offset] = (type, token)
            }
        }
        findLeaders(call) {
            let failures = ResultCollector<[FailedReceipt]>(count: byHolder.count) {
                respond(to: call, failed: Array($0.joined()))
            }
            for (index, (holder, jobs)) in byHolder.enumerated() {
                let member = SessionlessMember(client: call.client, group: holder.group, id: holder.member)
                member.acknowledge(jobs.mapValues(\.type), in: holder.partition) { errors in
                    let failed = jobs.compactMap { offset, job in errors[offset].map { (token: job.token, error: $0) } }
                    failures.put(failed, at: index)
                }
            }
        }
    }

    private static func respond(to call: APICall, failed: [FailedReceipt]) {
        guard let first = failed.first else { return call.respond(.noContent) }
        var problem = Problem(.conflict, "the lock has ended: \(first.error)", code: .invalidRecordState)
        // A worker does not repeat a request after 409, so any other error takes precedence.
        if let other = failed.first(where: { !$0.error.isAboutEndedLock }) { problem = Problem(other.error) }
        problem.records = .array(
            failed.map { JSON(members: ["receipt": .string($0.token), "error": .string($0.error.message)]) })
        call.fail(problem)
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

/// The response to a worker that takes jobs.
private final class JobsResponse: SessionlessReceiver {
    private(set) var isServerError = false
    private let call: APICall
    private let query: RecordQuery
    private let group: String
    private let member: String
    private var page = RecordPage(limit: QueueEndpoints.maximumJobs, bytes: 16 << 20)

    init(to call: APICall, query: RecordQuery, group: String, member: String) {
        self.call = call
        self.query = query
        self.group = group
        self.member = member
    }

    func add(_ record: ConsumedRecord, of partition: PartitionKey, deliveryCount: Int16) -> Bool {
        page.append(json(record, of: partition, deliveryCount: deliveryCount))
    }

    func checkWorker(completion: @escaping (Bool) -> Void) {
        call.checkAccess { [self] problem in
            if problem == nil, call.isAwaited { return completion(true) }
            let refusal = problem ?? Problem(.badRequest, "the client has closed its side of the connection")
            send(refusal.response) { _ in completion(false) }
        }
    }

    func respond(with result: Result<Int32, ClientError>, completion: @escaping (Bool) -> Void) {
        switch result {
        case .failure(let error): send(Problem(error).response, completion: completion)
        case .success(let lockMs):
            let response = HTTPResponse(records: page.records, JSON(members: ["lockMs": .integer(lockMs)]))
            send(response, completion: completion)
        }
    }

    private func send(_ response: HTTPResponse, completion: @escaping (Bool) -> Void) {
        isServerError = response.status.rawValue >= 500
        // A client that reads slowly must not hold a second copy.
        page = RecordPage(limit: 0, bytes: 0)
        call.respond(response, completion: completion)
    }

    private func json(_ record: ConsumedRecord, of key: PartitionKey, deliveryCount: Int16) -> [UInt8] {
        let receipt = Receipt(holder: .init(group: group, member: member, partition: key), offset: record.offset)
        var text = query.json(record, TopicPartition(topic: call["topic"], partition: key.partition))
        text.removeLast()
        text += ",\"deliveryCount\":\(deliveryCount),\"receipt\":\"\(receipt.token(call))\"}".utf8
        return text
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
