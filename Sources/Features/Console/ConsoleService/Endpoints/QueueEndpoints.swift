import MartletAdminCore
import MartletBytes
import MartletHTTPServer
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime
import MartletTextFormats
import MartletTopicRecords

/// Share groups for languages without a share consumer, and redrives.
enum QueueEndpoints {
    private typealias Acknowledgement = (outcome: ShareAcknowledgement, token: String)
    private typealias FailedReceipt = (token: String, error: ClientError)

    fileprivate static let maximumJobs = 100
    private static let types: [(name: String, type: AcknowledgeType)] = [
        ("renew", .renew), ("release", .release), ("reject", .reject), ("accept", .accept),
    ]

    static var all: [Endpoint] {
        [
            Endpoint(
                .post, path: "/topics/{topic}/jobs", kind: .take, parameters: ["group", "limit", "waitMs", "encoding"],
                handler: take),
            Endpoint(
                .post, path: "/topics/{topic}/acknowledgements", kind: .acknowledge,
                parameters: types.map(\.name) + ["delayMs", "reason"],
                handler: acknowledge),
            Endpoint(
                .post, path: "/groups/{group}/redrive", kind: .schemas,
                parameters: Parameters.conditionNames + [
                    "time", "until", "records", "inPlace", "maxRedrives", "again", "dryRun",
                    "force", "cursor", "reason", "letters", "letterTopicId",
                ],
                handler: RedriveCall.start),
            Endpoint(
                .post, path: "/groups/{group}/skip", kind: .schemas, parameters: ["topic", "partition", "offset"],
                handler: skip),
        ]
    }

    /// Acquires jobs as a member that exists only for this request, and responds with a receipt for each.
    private static func take(_ call: APICall, parameters: Parameters) throws {
        let group = try parameters.requiredText("group")
        let query = try RecordQuery(call, parameters: parameters)
        guard (1...255).contains(group.utf8.count) else {
            throw Problem(.badRequest, detail: "'group' must have 1 to 255 bytes")
        }
        let limit = try parameters.integer("limit", in: 1...Int32(maximumJobs)) ?? 1
        let waitMs = try parameters.integer("waitMs", in: Int64(0)...20_000) ?? 1_000
        let deadline = call.worker.loop.now + .milliseconds(waitMs)
        let member = SessionlessMember(client: call.client, group: group)
        let response = JobsResponse(to: call, query: query, group: group, member: member.id)
        // The call keeps its client beyond the response, so that the take can withdraw jobs that were not sent.
        let take = SessionlessTake(by: member, for: response, limit: limit, until: deadline) { error in
            call.end(isReusable: error == nil && !response.isServerError)
        }
        findLeaders(call) { take.start(topic: call[path: "topic"]) }
    }

    /// Acknowledges jobs in the names of the members that have taken them.
    private static func acknowledge(_ call: APICall, parameters: Parameters) throws {
        let byHolder = try acknowledgements(in: parameters, for: call)
        findLeaders(call) {
            let collector = ResultCollector<[FailedReceipt]>(count: byHolder.count) { failures in
                respond(to: call, failed: Array(failures.joined()))
            }
            for (index, (holder, jobs)) in byHolder.enumerated() {
                let member = SessionlessMember(client: call.client, group: holder.group, id: holder.member)
                member.acknowledge(jobs.mapValues(\.outcome), in: holder.partition) { errors in
                    var failed: [FailedReceipt] = []
                    for (offset, job) in jobs {
                        if let error = errors[offset] { failed.append((job.token, error)) }
                    }
                    collector.put(failed, at: index)
                }
            }
        }
    }

    /// Lets the key of a dead record go on.
    private static func skip(_ call: APICall, parameters: Parameters) throws {
        let topic = try parameters.requiredText("topic")
        let index = try parameters.integer("partition", in: 0...Int32.max) ?? parameters.missing("partition")
        let offset = try parameters.integer("offset", in: 0...Int64.max - 1) ?? parameters.missing("offset")
        let partition = TopicPartition(topic: topic, partition: index)
        let skipped = call.onSuccess { (_: Void) in call.respond(.noContent) }
        let resolution = JobResolution(
            .skip, recordAt: offset, of: partition, in: call[path: "group"], client: call.client)
        resolution.run { result in
            guard case .failure(let error) = result, error.isAboutSingleRecord else { return skipped(result) }
            call.fail(Problem(.conflict, detail: error.message, code: .invalidRecordState))
        }
    }

    /// Verifies all receipts of a request, and returns them by holder and offset.
    private static func acknowledgements(
        in parameters: Parameters, for call: APICall
    ) throws -> [Receipt.Holder: [Int64: Acknowledgement]] {
        var byHolder: [Receipt.Holder: [Int64: Acknowledgement]] = [:]
        let delayMs = try parameters.integer("delayMs", in: 0...maximumReleaseDelayMs)
        let releases = try parameters.list("release", of: "receipts", atMost: maximumJobs, read: \.stringValue)
        guard delayMs == nil || releases != nil else {
            throw Problem(.badRequest, detail: "'delayMs' needs 'release'; nothing was acknowledged")
        }
        let reason = try parameters.text("reason")
        for (name, type) in types {
            let outcome = ShareAcknowledgement(type, delayMs: delayMs, reason: reason)
            let tokens = try parameters.list(name, of: "receipts", atMost: maximumJobs, read: \.stringValue) ?? []
            for token in tokens {
                guard let receipt = Receipt.verify(token, for: call), byHolder[receipt.holder]?[receipt.offset] == nil
                else {
                    throw Problem(
                        .badRequest, detail: "a receipt is not valid, or is given twice; nothing was acknowledged")
                }
                byHolder[receipt.holder, default: [:]][receipt.offset] = (outcome, token)
            }
        }
        return byHolder
    }

    private static func respond(to call: APICall, failed: [FailedReceipt]) {
        guard let first = failed.first else { return call.respond(.noContent) }
        var problem = Problem(
            .conflict, detail: "the lock has ended, or the job is finished: \(first.error)", code: .invalidRecordState)
        // A worker does not repeat a request after 409, so any other error takes precedence.
        if let other = failed.first(where: { !$0.error.isAboutSingleRecord }) { problem = Problem(other.error) }
        problem.records = .array(
            failed.map { JSON(members: ["receipt": .string($0.token), "error": .string($0.error.message)]) })
        call.fail(problem)
    }

    private static func findLeaders(_ call: APICall, completion: @escaping () -> Void) {
        let found = call.onSuccess { (_: [TopicPartition]) in completion() }
        call.admin.topics.find(PartitionSelection(topic: call[path: "topic"], partitions: nil), completion: found)
    }
}

/// The response to a worker that takes jobs.
private final class JobsResponse: SessionlessReceiver {
    private(set) var isServerError = false
    private let call: APICall
    private let query: RecordQuery
    private let group: String
    private let member: String
    private var page: RecordPage

    init(to call: APICall, query: RecordQuery, group: String, member: String) {
        self.call = call
        self.query = query
        self.group = group
        self.member = member
        page = call.makePage(limit: QueueEndpoints.maximumJobs, bytes: 16 << 20)
    }

    func add(_ record: ConsumedRecord, of partition: TopicIDPartition, deliveryCount: Int16) -> Bool {
        page.append(json(record, of: partition, deliveryCount: deliveryCount))
    }

    /// A worker could accept a job that came without its content.
    func reasonToReject(_ record: ConsumedRecord) -> String? {
        RecordQuery.canShow(record) ? nil : "The job is too large for a worker that uses HTTP."
    }

    /// Checks that the worker may still get jobs. During a long poll it may have gone, or its user may have been
    /// deleted.
    func checkWorker(completion: @escaping (Bool) -> Void) {
        call.checkAccess { [self] problem in
            if problem == nil, call.isAwaited { return completion(true) }
            let refusal = problem ?? Problem(.badRequest, detail: "the client has closed its side of the connection")
            send(refusal.response) { _ in completion(false) }
        }
    }

    func respond(with result: Result<Int32, ClientError>, completion: @escaping (Bool) -> Void) {
        switch result {
        case .failure(let error): send(Problem(error).response, completion: completion)
        case .success(let lockMs):
            let response = HTTPResponse(
                records: page.records, otherMembers: JSON(members: ["lockMs": .integer(lockMs)]))
            send(response, completion: completion)
        }
    }

    private func send(_ response: HTTPResponse, completion: @escaping (Bool) -> Void) {
        isServerError = response.isServerError
        // A client that reads slowly must not hold a second copy.
        page = RecordPage(limit: 0, bytes: 0)
        call.respond(response, completion: completion)
    }

    private func json(_ record: ConsumedRecord, of key: TopicIDPartition, deliveryCount: Int16) -> [UInt8] {
        let receipt = Receipt(holder: .init(group: group, member: member, partition: key), offset: record.offset)
        var text = query.json(record, in: TopicPartition(topic: call[path: "topic"], partition: key.partition))
        // Two more members go before the object's closing brace. A token has no character that needs an escape.
        text.removeLast()
        text += ",\"deliveryCount\":\(deliveryCount),\"receipt\":\"\(receipt.token(for: call))\"}".utf8
        return text
    }
}
