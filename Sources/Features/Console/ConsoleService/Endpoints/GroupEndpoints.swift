import MartletAdminCore
import MartletClocks
import MartletHTTPServer
import MartletKafkaClientCore
import MartletTextFormats

/// Groups of all types, and their offsets.
enum GroupEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, path: "/groups", parameters: listParameters + ["state", "topic", "details"], handler: list),
            Endpoint(.get, path: "/groups/{group}") { call, _ in
                call.admin.groups.report(on: call[path: "group"], completion: call.responding(\.json))
            },
            Endpoint(.delete, path: "/groups/{group}") { call, _ in
                call.admin.groups.delete(call[path: "group"], completion: call.respondingNoContent())
            },
            Endpoint(.get, path: "/groups/{group}/history", handler: history),
            Endpoint(.get, path: "/groups/{group}/lag", handler: lagHistory),
            Endpoint(.get, path: "/groups/{group}/topology") { call, _ in
                call.admin.groups.topology(of: call[path: "group"], completion: call.responding(\.json))
            },
            Endpoint(
                .post, path: "/groups/{group}/reset",
                parameters: ["to", "offset", "shift", "time", "topic", "partition", "dryRun"], handler: reset),
        ]
    }

    private static func list(_ call: APICall, parameters: Parameters) throws {
        let state = try parameters.text("state")?.lowercased()
        let topic = try parameters.text("topic")
        let includesDetails = try parameters.flag("details")
        let listing = try Listing<GroupSummary>(
            parameters, names: { [$0.group.name] },
            keys: [
                "group": { .text($0.group.name) },
                "state": { .text($0.group.state ?? "") },
                "type": { .text($0.group.type ?? "") },
                "lag": { .number($0.backlog) },
            ])
        // Reading offsets is costly. Unless they decide which groups are on the page, only the page's are read.
        let needsAllOffsets = topic != nil || listing.order.keyName == "lag"
        let listed = call.onSuccess { (all: PartialList<ListedGroup>) in
            let inState = all.items.filter { state == nil || $0.state?.lowercased() == state }
            let matches = listing.matching(inState.map { GroupSummary(group: $0) })
            let summarized = call.onSuccess { (summaries: PartialList<GroupSummary>) in
                let total = needsAllOffsets ? summaries.items.count : matches.count
                let respond = { (page: [JSON]) in
                    call.respond(HTTPResponse(.list(page, total: total, problems: all.problems + summaries.problems)))
                }
                let page = needsAllOffsets ? listing.page(of: summaries.items) : summaries.items
                guard includesDetails else { return respond(page.map(\.json)) }
                call.makeRows(of: page) { respond($0.map(\.json)) }
            }
            let selected = needsAllOffsets ? matches : listing.page(of: matches)
            call.admin.groups.summarize(
                selected.map(\.group), in: topic, includesDetails: includesDetails, completion: summarized)
        }
        call.admin.groups.listAvailable(completion: listed)
    }

    private static func lagHistory(_ call: APICall, parameters _: Parameters) {
        let respond = call.responding { (timeline: LagTimeline?) in
            guard let timeline else { throw Problem(.conflict, detail: "the group's coordinator keeps no lag history") }
            return timeline.json
        }
        call.admin.groups.lagTimeline(of: call[path: "group"], completion: respond)
    }

    private static func history(_ call: APICall, parameters _: Parameters) {
        let respond = call.responding { (history: GroupHistory?) in
            JSON(members: [
                "events": .array(history?.events.map(\.json) ?? []),
                "awaited": .array(history?.awaited.map(\.json) ?? []),
            ])
        }
        call.admin.groups.history(of: call[path: "group"], completion: respond)
    }

    private static func reset(_ call: APICall, parameters: Parameters) throws {
        let group = call[path: "group"]
        let topic = try parameters.text("topic")
        let isDryRun = try parameters.flag("dryRun")
        let selection = try parameters.partitions(of: topic ?? "")
        guard topic != nil || selection.partitions == nil else {
            throw Problem(.badRequest, detail: "'partition' needs 'topic'")
        }
        let planned = call.onSuccess { (outcome: GroupAdmin.OffsetPlan) in
            let plan = try outcome.mapError { Problem(.conflict, detail: $0.description) }.get()
            let respond = call.responding { (errors: [ClientError]) in
                if let error = errors.first { throw error }
                return JSON(members: ["items": .array(plan.moves.map(\.json))])
            }
            if isDryRun {
                respond(.success([]))
            } else {
                call.admin.groups.reset(by: plan, completion: respond)
            }
        }
        let selections = topic == nil ? [] : [selection]
        let target = try target(parameters, now: call.wallTime)
        call.admin.groups.planReset(of: group, in: selections, to: target, completion: planned)
    }

    private static func target(_ parameters: Parameters, now: WallTime) throws -> OffsetTarget {
        switch try parameters.requiredText("to") {
        case "earliest": .earliest
        case "latest": .latest
        case "offset": .offset(try parameters.integer("offset", in: 0...Int64.max) ?? parameters.missing("offset"))
        case "shift": .shift(try parameters.integer("shift", in: Int64.min...Int64.max) ?? parameters.missing("shift"))
        case "time": .time(try parameters.time("time", now: now) ?? parameters.missing("time"))
        default: throw Problem(.badRequest, detail: "'to' must be one of earliest, latest, offset, shift, time")
        }
    }
}
