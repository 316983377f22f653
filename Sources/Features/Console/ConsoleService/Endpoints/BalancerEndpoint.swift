import MartletAdminCore
import MartletHTTPServer
import MartletKafkaMessages
import MartletServerAdmin
import MartletTextFormats

/// The balancer's plan.
enum BalancerEndpoint {
    private typealias RankedMove = (rank: Int, move: DescribeBalancerResponse.PlannedMove)

    static var endpoint: Endpoint { Endpoint(.get, path: "/balancer", parameters: listParameters, handler: plan) }

    private static func plan(_ call: APICall, parameters: Parameters) throws {
        let listing = try Listing<RankedMove>(
            parameters, names: { [$0.move.topic, $0.move.reason] },
            keys: ["urgency": { .number($0.rank) }, "size": { .number($0.move.size) }])
        let respond = call.responding { (described: DescribeBalancerResponse?) in
            guard let plan = described else { throw Problem(.conflict, detail: "the controller has no balancer") }
            let moves = listing.matching(plan.moves.enumerated().map { (rank: $0.offset, move: $0.element) })
            return JSON(members: [
                "enabled": .bool(plan.isEnabled), "maintenance": json(plan.brokersInMaintenance),
                "obstacles": .strings(plan.obstacles), "items": .array(listing.page(of: moves).map { json($0.move) }),
                "total": .integer(moves.count), "hidden": .integer(plan.hiddenMoves),
            ])
        }
        BalancerAdmin(client: call.client).describe(completion: respond)
    }

    private static func json(_ move: DescribeBalancerResponse.PlannedMove) -> JSON {
        JSON(members: [
            "topic": .string(move.topic), "partition": .integer(move.partition), "from": json(move.replicas),
            "to": json(move.targetReplicas), "size": .integer(move.size), "reason": .string(move.reason),
            "repair": .bool(move.isRepair),
        ])
    }

    private static func json(_ brokers: [Int32]) -> JSON { .array(brokers.map { .integer($0) }) }
}
