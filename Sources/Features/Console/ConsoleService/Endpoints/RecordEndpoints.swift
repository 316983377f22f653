import Admin
import Authorization
import BrokerCore
import Bytes
import HTTPServer
import KafkaClientCore
import MartletCollections
import Metadata
import Records
import Runtime
import TextFormats
import TopicRecords

enum RecordEndpoints {
    /// A page ends with the record that exceeds this.
    private static let pageBytes = 2 << 20
    private static let encodingTimeout = Interval.seconds(20)

    static var all: [Endpoint] {
        let start = ["partition", "offset", "time", "isolation"]
        let (range, filter) = (start + ["until", "cursor"], ["key", "keyBase64", "text", "header", "where"])
        return [
            Endpoint(.post, "/topics/{topic}/records", .produce, takes: ["records"], produce),
            Endpoint(.get, "/topics/{topic}/records", .read, takes: range + ["order", "limit", "encoding"], read),
            Endpoint(.get, "/topics/{topic}/stream", .stream, takes: start + filter + ["encoding"], RecordStream.open),
            Endpoint(
                .post, "/topics/{topic}/search", .read, takes: range + filter + ["positions", "limit", "encoding"],
                search),
            Endpoint(
                .post, "/topics/{topic}/replay", .read, takes: range + filter + ["positions", "target", "dryRun"],
                replay),
        ]
    }

    private static func produce(_ call: APICall, _: Parameters) {
        let topic = call["topic"]
        withProducer(for: topic, call) { producer in
            let encoding = RecordEncoding(of: call, topic: topic)
            let deadline = call.worker.loop.now + encodingTimeout
            let encoded = call.worker.loop.expect { (outcome: Result<RecordEncoding, Problem>) in
                call.withCurrentAccess {
                    let complete = try outcome.get()
                    call.user.encoders = complete.encoders
                    send(complete.records, by: producer, for: call)
                }
            }
            call.worker.manager { $0.complete(encoding, until: deadline, then: encoded) }
        }
    }

    private static func send(_ records: [ProducerRecord], by producer: Producer, for call: APICall) {
        producer.send(all: records) { outcomes in
            var text = Array("{\"records\":".utf8)
            text.appendJSON(outcomes)
            text += "}\n".utf8
            for case .failure(let error) in outcomes {
                var problem = Problem(error)
                problem.records = try? JSON(text)["records"]
                return call.fail(problem)
            }
            call.respond(HTTPResponse(protected: .bytes(text), type: "application/json"))
        }
    }

    /// Requests the topic's metadata first, unless the client has what this broker has.
    private static func withProducer(
        for topic: String, compression: Compression = .none, _ call: APICall,
        _ body: @escaping (Producer) throws -> Void
    ) {
        let found = call.then { (_: [TopicPartition]) in
            // Kafka clients are made to retry until the topic is promoted, which no HTTP request can wait for.
            if let id = call.client.metadata.topics[topic]?.id,
                call.caller.image.mirrors.topics[id]?.isPromoted == false
            {
                try call.caller.require(.write, .topic(topic), audit: audit(for: call))
                throw Problem(.conflict, "topic \(topic) is mirrored, and takes no records until it is promoted")
            }
            try body(call.user.producer(for: topic, compression: compression))
        }
        if let known = call.client.metadata.topics[topic],
            call.caller.image.topics[known.id]?.partitions.count == known.partitions.count
        {
            return found(.success([]))
        }
        call.admin.topics.find(PartitionSelection(topic: topic, partitions: nil), completion: found)
    }

    private static func audit(for call: APICall) -> (Refusal) -> Void {
        { refusal in call.worker.manager { [caller = call.caller] in $0.audit(refusal, of: caller) } }
    }

    private static func read(_ call: APICall, _ parameters: Parameters) throws {
        let query = try RecordQuery(call, parameters)
        let order = try parameters.choice("order", RecordMerge.Order.allCases.map { ($0.rawValue, $0) }) ?? .oldest
        try query.resolve { selection in
            try RecordQuery.checkPartitionCount(selection.ranges.count { !$0.value.isEmpty })
            read(selection, order, limit: query.limit, query, call)
        }
    }

    /// The merge knows only the stored sizes. If the JSON turns out much larger, or slow to make, the page is read again with fewer records.
    private static func read(
        _ selection: RecordSelection, _ order: RecordMerge.Order, limit: Int, _ query: RecordQuery, _ call: APICall
    ) {
        var copied = RecordPage(limit: limit, bytes: 2 * pageBytes)
        let loaded = call.then { (page: (records: [[UInt8]?], rest: OffsetRanges)) in
            guard page.records.count == copied.records.count else {
                return read(selection, order, limit: max(copied.records.count / 2, 1), query, call)
            }
            var rest = selection
            rest.ranges = page.rest
            let more = JSON(members: [
                "cursor": query.nextCursor(rest), "unavailable": .array(rest.unavailable.map { .integer($0) }),
                "heldBack": .ranges(rest.heldBack),
            ])
            call.respond(HTTPResponse(records: page.records.compactMap(\.self), more))
        }
        PageReader(client: call.client, isolationLevel: query.isolationLevel, leaderEpochs: selection.leaderEpochs)
            .read(
                RecordMerge(selection.ranges, order, limit: limit, maximumBytes: pageBytes),
                copy: { copied.append(query.json($0, $1)) ? copied.records.last : nil }, completion: loaded)
    }

    private static func search(_ call: APICall, _ parameters: Parameters) throws {
        let query = try RecordQuery(call, parameters)
        try query.resolve { selection in
            var page = RecordPage(limit: query.limit, bytes: pageBytes)
            query.search(selection).step(
                accept: { page.append(query.json($0, $1)) },
                completion: call.then { call.respond(HTTPResponse(records: page.records, query.progress($0))) })
        }
    }

    private static func replay(_ call: APICall, _ parameters: Parameters) throws {
        let (query, target, isDryRun) = try (
            RecordQuery(call, parameters), parameters.requiredText("target"), parameters.flag("dryRun")
        )
        try call.caller.require(.write, .topic(target), audit: audit(for: call))
        withProducer(for: target, compression: RecordSearch.replayCompression, call) { producer in
            try query.resolve { selection in
                if let partition = selection.unavailable.first {
                    throw Problem(
                        .serviceUnavailable,
                        "partition \(partition) has no leader; wait, or choose the other partitions")
                }
                var (sample, count) = (RecordPage(limit: 10, bytes: pageBytes), 0)
                let respond = call.then { (step: (count: Int, coverage: RecordSearch.Coverage)) in
                    let more = JSON(members: ["count": .integer(step.count), "start": selection.cursor(call)])
                    call.respond(HTTPResponse(records: sample.records, more.merging(query.progress(step.coverage))))
                }
                guard isDryRun else {
                    return query.search(selection).replayStep(to: target, by: producer) { result in
                        respond(result.flatMap { $0.failure.map(Result.failure) ?? .success(($0.count, $0.coverage)) })
                    }
                }
                query.search(selection).step { record, partition in
                    count += 1
                    sample.append(query.json(record, partition))
                    return true
                } completion: {
                    respond($0.map { (count, $0) })
                }
            }
        }
    }
}
