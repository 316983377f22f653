import Admin
import HTTPServer
import KafkaClientCore
import TextFormats

enum GroupEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, "/groups", takes: listParameters + ["state", "topic"], list),
            Endpoint(.get, "/groups/{group}") { call, _ in
                call.admin.groups.report(on: call["group"], completion: call.responding(\.json))
            },
            Endpoint(.delete, "/groups/{group}") { call, _ in
                call.admin.groups.delete(call["group"], completion: call.confirming())
            },
            Endpoint(.get, "/groups/{group}/history", .administration, history),
            Endpoint(
                .post, "/groups/{group}/reset",
                takes: ["to", "offset", "shift", "time", "topic", "partition", "dryRun"], reset),
        ]
    }

    private static func list(_ call: APICall, _ parameters: Parameters) throws {
        let (state, topic) = try (parameters.text("state")?.lowercased(), parameters.text("topic"))
        let listing = try Listing<GroupSummary>(
            parameters, names: { [$0.group.name] },
            keys: [
                "group": { .text($0.group.name) }, "state": { .text($0.group.state ?? "") },
                "type": { .text($0.group.type ?? "") },
                "lag": { .number($0.backlog) },
            ])
        // Otherwise only the offsets of one page are read.
        let needsAllOffsets = topic != nil || listing.sortName == "lag"
        let listed = call.then { (all: PartialList<ListedGroup>) in
            let groups = listing.matching(
                all.items.filter { state == nil || $0.state?.lowercased() == state }.map { GroupSummary(group: $0) })
            let respond = call.responding { (list: PartialList<GroupSummary>) in
                needsAllOffsets
                    ? listing.json(list.items, problems: all.problems + list.problems)
                    : .list(list.items.map(\.json), total: groups.count, problems: all.problems + list.problems)
            }
            call.admin.groups.summarize(
                (needsAllOffsets ? groups : listing.page(of: groups)).map(\.group), in: topic, completion: respond)
        }
        call.admin.groups.listAvailable(completion: listed)
    }

    private static func history(_ call: APICall, _: Parameters) {
        let respond = call.responding { (history: GroupHistory?) in
            JSON(members: [
                "events": .array(history?.events.map(\.json) ?? []),
                "awaited": .array(history?.awaited.map(\.json) ?? []),
            ])
        }
        call.admin.groups.history(of: call["group"], completion: respond)
    }

    private static func reset(_ call: APICall, _ parameters: Parameters) throws {
        let (group, topic, isDryRun) = try (call["group"], parameters.text("topic"), parameters.flag("dryRun"))
        let selection = try parameters.partitions(of: topic ?? "")
        guard topic != nil || selection.partitions == nil else {
            throw Problem(.badRequest, "'partition' needs 'topic'")
        }
        let planned = call.then { (plan: GroupAdmin.OffsetPlan) in
            let moves = try plan.mapError { Problem(.conflict, $0.description) }.get()
            let respond = call.responding { (errors: [ClientError]) in
                if let error = errors.first { throw error }
                return JSON(members: ["items": .array(moves.map(\.json))])
            }
            if isDryRun {
                respond(.success([]))
            } else {
                call.admin.groups.reset(group, by: moves, completion: respond)
            }
        }
        call.admin.groups.planReset(
            of: group, in: topic == nil ? [] : [selection], to: try target(parameters, nowMs: call.nowMs),
            onMissingGroup: {}, completion: planned)
    }

    private static func target(_ parameters: Parameters, nowMs: Int64) throws -> OffsetTarget {
        switch try parameters.requiredText("to") {
        case "earliest": .earliest
        case "latest": .latest
        case "offset": .offset(try parameters.integer("offset", in: 0...Int64.max) ?? parameters.missing("offset"))
        case "shift": .shift(try parameters.integer("shift", in: Int64.min...Int64.max) ?? parameters.missing("shift"))
        case "time": .time(try parameters.time("time", nowMs: nowMs) ?? parameters.missing("time"))
        default: throw Problem(.badRequest, "'to' must be one of earliest, latest, offset, shift, time")
        }
    }
}
