import MartletAdminCore
import MartletBytes
import MartletCollections
import MartletHTTPServer
import MartletKafkaClientCore
import MartletMetadata
import MartletRecords
import MartletRuntime
import MartletTextFormats
import MartletTopicRecords

/// Writing, reading, searching and replaying the records of a topic.
enum RecordEndpoints {
    /// A page ends with the record that exceeds this.
    private static let pageBytes = 2 << 20
    /// A page of a time range ends after about this time, since any number of records may lie between two of the range.
    private static let pageDuration = Interval.seconds(1)
    private static let encodingTimeout = Interval.seconds(20)

    static var all: [Endpoint] {
        let start = ["partition", "offset", "time", "isolation"]
        let range = start + ["until", "cursor"]
        let filter = Parameters.conditionNames + Parameters.formatNames
        return [
            Endpoint(.post, path: "/topics/{topic}/records", kind: .produce, parameters: ["records"], handler: produce),
            Endpoint(
                .get, path: "/topics/{topic}/records", kind: .read,
                parameters: range + Parameters.formatNames + ["order", "limit", "encoding"],
                handler: read),
            Endpoint(
                .get, path: "/topics/{topic}/stream", kind: .stream, parameters: start + filter + ["encoding"],
                handler: RecordStream.open),
            Endpoint(
                .post, path: "/topics/{topic}/search", kind: .read,
                parameters: range + filter + ["positions", "order", "limit", "encoding"],
                handler: search),
            Endpoint(
                .post, path: "/topics/{topic}/replay", kind: .read,
                parameters: range + filter + ["positions", "target", "dryRun"],
                handler: replay),
            AnalysisEndpoint.endpoint,
        ]
    }

    // MARK: Writing

    private static func produce(_ call: APICall, parameters _: Parameters) {
        let topic = call[path: "topic"]
        withProducer(for: topic, call: call) { producer in
            let encoding = RecordEncoding(of: call, topic: topic)
            let deadline = call.worker.loop.now + encodingTimeout
            let encoded = call.worker.loop.expect { (outcome: Result<RecordEncoding, Problem>) in
                call.withCurrentAccess {
                    let complete = try outcome.get()
                    call.user.encoders = complete.encoders
                    send(complete.records, by: producer, for: call)
                }
            }
            call.worker.manager { $0.complete(encoding, until: deadline, completion: encoded) }
        }
    }

    /// Sends the records, and responds with the outcome of each. The first one that has failed decides the status.
    private static func send(_ records: [ProducerRecord], by producer: Producer, for call: APICall) {
        producer.send(all: records) { outcomes in
            var text = Array("{\"records\":".utf8)
            text.appendJSON(outcomes)
            for case .failure(let error) in outcomes {
                var problem = Problem(error)
                problem.records = try? JSON(text + "}".utf8)["records"]
                return call.fail(problem)
            }
            findExpiryWarning(for: outcomes, of: call) { warning in
                if let warning { text += ",\"warning\":\(JSON.string(warning))".utf8 }
                text += "}\n".utf8
                call.respond(HTTPResponse(protected: .bytes(text), type: "application/json"))
            }
        }
    }

    private static func findExpiryWarning(
        for outcomes: [Result<RecordMetadata, ClientError>], of call: APICall, completion: @escaping (String?) -> Void
    ) {
        let now = call.wallTime
        let timestamps = outcomes.lazy.compactMap { try? $0.get().timestamp }
        guard let oldest = timestamps.filter({ RecordExpiry.mayConcern(timestamp: $0, now: now) }).min() else {
            return completion(nil)
        }
        call.admin.settings.describeExpiry(of: call[path: "topic"]) {
            completion($0.warning(timestamp: oldest, now: now))
        }
    }

    /// Runs `body` with a producer, if the topic exists and takes records. Any error becomes the response.
    private static func withProducer(
        for topic: String, compression: Compression = .none, call: APICall, body: @escaping (Producer) throws -> Void
    ) {
        let found = call.onSuccess { (_: [TopicPartition]) in
            // Kafka clients are made to retry until the topic is promoted, which no HTTP request can wait for.
            if let id = call.client.metadata.topics[topic]?.id,
                call.caller.image.mirrors.topics[id]?.isPromoted == false
            {
                // The image is not filtered, so only a user who may write learns from it that the topic is mirrored.
                try call.requireWritePermission(onTopic: topic)
                throw Problem(
                    .conflict, detail: "topic \(topic) is mirrored, and takes no records until it is promoted")
            }
            try body(call.user.producer(for: topic, compression: compression))
        }
        // A Metadata request is saved if the client has the topic id and the partition count that this broker has.
        if let known = call.client.metadata.topics[topic],
            call.caller.image.topics[known.id]?.partitions.count == known.partitions.count
        {
            found(.success([]))
        } else {
            call.admin.topics.find(PartitionSelection(topic: topic, partitions: nil), completion: found)
        }
    }

    // MARK: Reading

    private static func read(_ call: APICall, parameters: Parameters) throws {
        let query = try RecordQuery(call, parameters: parameters)
        let order = try order(in: parameters)
        try query.resolve { selection in
            try RecordQuery.checkPartitionCount(selection.ranges.count { !$0.value.isEmpty })
            readPage(of: selection, order: order, limit: query.limit, query: query, call: call)
        }
    }

    private static func order(in parameters: Parameters) throws -> RecordMerge.Order {
        let orders = RecordMerge.Order.allCases.map { ($0.rawValue, $0) }
        return try parameters.choice("order", among: orders) ?? .oldest
    }

    /// Responds with one page of the partitions' merged records.
    ///
    /// The merge knows only the stored sizes. If the JSON turns out much larger, or slow to make, the page is read
    /// again with fewer records: the merge's cursor would skip those that were left out.
    private static func readPage(
        of selection: RecordSelection, order: RecordMerge.Order, limit: Int, query: RecordQuery, call: APICall
    ) {
        let loaded = call.onSuccess { (page: (records: [[UInt8]?], rest: OffsetRanges)) in
            let copied = page.records.compactMap(\.self)
            guard copied.count == page.records.count else {
                let smallerLimit = max(copied.count / 2, 1)
                readPage(of: selection, order: order, limit: smallerLimit, query: query, call: call)
                return
            }
            var rest = selection
            rest.ranges = page.rest
            let progress = JSON(members: [
                "cursor": query.paging.nextCursor(at: rest),
                "unavailable": .array(rest.unavailable.map { .integer($0) }),
                "heldBack": .ranges(rest.heldBack),
            ])
            call.respond(HTTPResponse(records: copied, otherMembers: progress))
        }
        let filter = query.filter.conditions.isEmpty ? nil : query.filter
        let deadline: MonotonicTime = filter == nil ? .distantFuture : call.worker.loop.now + pageDuration
        let reader = PageReader(
            of: selection, client: call.client, isolationLevel: query.isolationLevel, filter: filter)
        let merge = RecordMerge(selection.ranges, order, limit: limit, maximumBytes: pageBytes)
        reader.read(merge, until: deadline, copy: copier(for: query, call: call), completion: loaded)
    }

    /// Takes one step of a search. The client continues with the response's cursor.
    private static func search(_ call: APICall, parameters: Parameters) throws {
        let query = try RecordQuery(call, parameters: parameters)
        let order = try order(in: parameters)
        try query.resolve { selection in
            switch order {
            case .oldest: searchForwards(in: selection, query: query, call: call)
            case .newest: searchBackwards(in: selection, query: query, call: call)
            }
        }
    }

    private static func searchForwards(in selection: RecordSelection, query: RecordQuery, call: APICall) {
        var page = call.makePage(limit: query.limit, bytes: pageBytes)
        let respond = call.onSuccess { (coverage: RecordSearch.Coverage) in
            call.respond(HTTPResponse(records: page.records, otherMembers: query.progress(coverage)))
        }
        query.search(selection).step(
            accept: { record, partition in page.append(query.json(record, in: partition)) }, completion: respond)
    }

    private static func searchBackwards(in selection: RecordSelection, query: RecordQuery, call: APICall) {
        let respond = call.onSuccess { (step: NewestFirstSearch<[UInt8]>.Outcome) in
            call.respond(HTTPResponse(records: step.records, otherMembers: query.progress(step.coverage)))
        }
        let search = NewestFirstSearch(
            selection, filter: query.filter, isolationLevel: query.isolationLevel, limit: query.limit,
            maximumBytes: pageBytes, client: call.client, makeCopier: { copier(for: query, call: call) },
            completion: respond)
        search.start()
    }

    /// Returns a function that makes the JSON of records until a page is full, and nil after that.
    private static func copier(for query: RecordQuery, call: APICall) -> (ConsumedRecord, TopicPartition) -> [UInt8]? {
        var page = call.makePage(limit: query.limit, bytes: 2 * pageBytes)
        return { record, partition in
            let fits = page.append(query.json(record, in: partition))
            return fits ? page.records.last : nil
        }
    }

    // MARK: Replaying

    /// Takes one step of a search, and writes its matches to the topic `target`.
    private static func replay(_ call: APICall, parameters: Parameters) throws {
        let query = try RecordQuery(call, parameters: parameters)
        let target = try parameters.requiredText("target")
        let isDryRun = try parameters.flag("dryRun")
        // Shard 0 has checked only the topic of the path, and a dry run sends nothing that a broker could refuse.
        try call.requireWritePermission(onTopic: target)
        withProducer(for: target, compression: RecordSearch.replayCompression, call: call) { producer in
            try query.resolve { selection in
                if let partition = selection.unavailable.first {
                    throw Problem(
                        .serviceUnavailable,
                        detail: "partition \(partition) has no leader; wait, or choose the other partitions")
                }
                guard !isDryRun else {
                    previewReplay(of: selection, query: query, call: call)
                    return
                }
                let respond = call.onSuccess { (step: RecordSearch.ReplayStep) in
                    if let failure = step.failure { throw failure }
                    let summary = replaySummary(count: step.count, start: selection, query: query)
                    call.respond(
                        HTTPResponse(records: [], otherMembers: summary.merging(query.progress(step.coverage))))
                }
                query.search(selection).replayStep(to: target, by: producer, completion: respond)
            }
        }
    }

    /// Counts the matches of one step, and responds with the first few.
    private static func previewReplay(of selection: RecordSelection, query: RecordQuery, call: APICall) {
        var sample = call.makePage(limit: 10, bytes: pageBytes)
        var count = 0
        let accept = { (record: ConsumedRecord, partition: TopicPartition) in
            count += 1
            sample.append(query.json(record, in: partition))
            return true
        }
        let respond = call.onSuccess { (coverage: RecordSearch.Coverage) in
            let summary = replaySummary(count: count, start: selection, query: query)
            call.respond(HTTPResponse(records: sample.records, otherMembers: summary.merging(query.progress(coverage))))
        }
        query.search(selection).step(accept: accept, completion: respond)
    }

    /// Describes a step. With the cursor `start`, a real replay copies exactly the records that a dry run has counted.
    private static func replaySummary(count: Int, start: RecordSelection, query: RecordQuery) -> JSON {
        let realReplay = query.paging.removing(parameter: "dryRun")
        return JSON(members: ["count": .integer(count), "start": realReplay.cursor(at: start)])
    }
}
