import MartletAdminCore
import MartletHTTPServer
import MartletKafkaClientCore
import MartletTextFormats
import MartletTopicRecords

/// Creates queues, and shows their dead letters.
enum QueueAdminEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(
                .post, path: "/queues",
                parameters: [
                    "queue", "group", "partitions", "replicationFactor", "retention", "retentionBytes", "config",
                ],
                handler: create),
            Endpoint(
                .get, path: "/groups/{group}/dead-letters",
                parameters: ["reason", "hideRetried", "limit", "all", "cursor"], handler: scanDeadLetters),
        ]
    }

    private static func create(_ call: APICall, parameters: Parameters) throws {
        let creation = QueueCreation(try newQueue(from: parameters), client: call.client)
        let respond = call.onSuccess { (_: Void) in
            call.respond(HTTPResponse(creation.json, status: creation.hasChangedAnything ? .created : .ok))
        }
        creation.run { result in
            guard case .failure(let error) = result, creation.hasChangedAnything else { return respond(result) }
            let message = "the queue is not complete, and repeating the request finishes it: \(error.message)"
            respond(.failure(ClientError(error.code, message, isInDoubt: error.isInDoubt)))
        }
    }

    private static func newQueue(from parameters: Parameters) throws -> NewQueue {
        var queue = try NewQueue(name: parameters.requiredText("queue"), group: parameters.text("group"))
        guard (1...255).contains(queue.name.utf8.count), (1...255).contains(queue.group.utf8.count) else {
            throw Problem(.badRequest, detail: "'queue' and 'group' must have 1 to 255 bytes")
        }
        queue.partitionCount = try parameters.integer("partitions", in: Int32(1)...10_000)
        queue.replicationFactor = try parameters.integer("replicationFactor", in: 1...Int16.max)
        let retentionMs = try parameters.parsedText(
            "retention", expected: "a duration like 14d", parse: NewQueue.retentionMs(parsing:))
        if let retentionMs { queue.retentionMs = retentionMs }
        if let limit = try parameters.integer("retentionBytes", in: 1...Int64.max) { queue.retentionBytes = limit }
        for setting in try TopicEndpoints.settings(parameters) { queue.groupSettings[setting.name] = setting.value }
        return queue
    }

    /// Takes one step of a `DeadLetterScan`. The client continues with the response's cursor.
    private static func scanDeadLetters(_ call: APICall, parameters: Parameters) throws {
        var options = DeadLetterScan.Options()
        options.readsAll = try parameters.flag("all")
        options.reason = try parameters.text("reason").map(DeadLetterReason.init)
        options.listsRetried = try !parameters.flag("hideRetried")
        if let limit = try parameters.integer("limit", in: 0...1_000) { options.letterLimit = limit }
        let paging = try Paging(call, parameters: parameters)
        let opened = call.onSuccess { (scan: DeadLetterScan) in
            if let rest = try paging.selection(of: scan.rest.topic) { try scan.resume(at: rest) }
            let respond = call.responding { (_: Void) in
                scan.json.merging(JSON(members: ["cursor": paging.nextCursor(at: scan.rest)]))
            }
            scan.step(completion: respond)
        }
        DeadLetterScan.open(call[path: "group"], options: options, client: call.client, completion: opened)
    }
}
