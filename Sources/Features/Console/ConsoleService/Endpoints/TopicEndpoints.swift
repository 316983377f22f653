import Admin
import HTTPServer
import KafkaClientCore
import KafkaMessages
import TextFormats

enum TopicEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, "/topics", takes: listParameters + ["internal"], list),
            Endpoint(.post, "/topics", takes: ["topic", "partitions", "replicationFactor", "config"], create),
            Endpoint(.get, "/topics/{topic}") { call, _ in
                call.admin.topics.describe(
                    [call["topic"]], withAwaitedBrokers: true, completion: call.responding { try $0[0].get().json })
            },
            Endpoint(.patch, "/topics/{topic}", takes: ["partitions", "config"], alter),
            Endpoint(.delete, "/topics/{topic}") { call, _ in
                call.admin.topics.delete([call["topic"]]) { call.confirming()($0[0].result) }
            },
            Endpoint(.get, "/topics/{topic}/settings", takes: listParameters) {
                try ClusterEndpoints.settings(of: .topic($0["topic"]), $0, $1)
            },
            Endpoint(
                .post, "/topics/{topic}/trim", takes: ["partition", "offset", "time", "all", "positions", "dryRun"],
                trim),
        ]
    }

    private static func list(_ call: APICall, _ parameters: Parameters) throws {
        let showsInternal = try parameters.flag("internal")
        let listing = try Listing<TopicSummary>(
            parameters, names: { [$0.name] },
            keys: [
                "topic": { .text($0.name) }, "partitions": { .number($0.partitionCount) }, "size": { .number($0.size) },
                "records": { .number($0.records) }, "recordsInPerSecond": { .real($0.rates?.recordsIn ?? 0) },
                "bytesInPerSecond": { .real($0.rates?.bytesIn ?? 0) },
                "bytesOutPerSecond": { .real($0.rates?.bytesOut ?? 0) },
            ])
        call.admin.topics.list(
            completion: call.responding {
                listing.json($0.items.filter { showsInternal || !$0.isInternal }, problems: $0.problems)
            })
    }

    private static func create(_ call: APICall, _ parameters: Parameters) throws {
        let topic = try NewTopic(
            name: parameters.requiredText("topic"), partitionCount: parameters.integer("partitions", in: 1...10_000),
            replicationFactor: parameters.integer("replicationFactor", in: 1...Int16.max),
            configuration: settings(parameters).compactMap { change in change.value.map { (change.name, $0) } })
        let respond = call.then { (created: CreatedTopic) in call.respond(HTTPResponse(created.json, .created)) }
        call.admin.topics.create([topic]) { respond($0[0].result) }
    }

    private static func alter(_ call: APICall, _ parameters: Parameters) throws {
        let (changes, count) = try (settings(parameters), parameters.integer("partitions", in: Int32(1)...10_000))
        guard !changes.isEmpty || count != nil else { throw Problem(.badRequest, "give 'config' or 'partitions'") }
        let extend = call.then { (_: Void) in
            guard let count else { return call.respond(.noContent) }
            call.admin.topics.createPartitions(of: call["topic"], count: count, completion: call.confirming())
        }
        if changes.isEmpty { return extend(.success(())) }
        call.admin.settings.alter(of: .topic(call["topic"]), changes, completion: extend)
    }

    private static func settings(_ parameters: Parameters) throws -> [SettingOverride] {
        let members = try parameters.value("config", "an object of at most 100 settings") {
            $0.members.flatMap { $0.count <= 100 ? $0 : nil }
        }
        return (members ?? []).map {
            let text = SettingUnits.expand($0.value.stringValue ?? $0.value.description, of: $0.name)
            return SettingOverride(name: $0.name, value: $0.value == .null ? nil : text)
        }
    }

    private static func trim(_ call: APICall, _ parameters: Parameters) throws {
        let listed = try parameters.positions(atMost: 10_000).map { Dictionary($0, uniquingKeysWith: min) }
        let common: [StartPosition] = try [
            parameters.integer("offset", in: 0...Int64.max).map(StartPosition.offset),
            parameters.time("time", nowMs: call.nowMs).map(StartPosition.timestamp),
            parameters.flag("all") ? .latest : nil,
        ].compactMap(\.self)
        var selection = try parameters.partitions(of: call["topic"])
        guard listed == nil ? common.count == 1 : common.isEmpty && selection.partitions == nil else {
            throw Problem(.badRequest, "give one of 'offset', 'time' and 'all', or only 'positions'")
        }
        if let listed { selection = PartitionSelection(topic: selection.topic, partitions: listed.keys.sorted()) }
        let isDryRun = try parameters.flag("dryRun")
        let planned = call.then { (moves: [OffsetMove]) in
            let respond = call.responding { (_: Void) in JSON(members: ["items": .array(moves.map(\.json))]) }
            if isDryRun { respond(.success(())) } else { call.admin.topics.trim(by: moves, completion: respond) }
        }
        call.admin.topics.planTrim(
            of: selection, before: { common.first ?? .offset(listed?[$0] ?? 0) }, completion: planned)
    }
}
