import MartletKafkaMessages
import MartletPlainText

/// Shows the balancer's plan.
extension Diagnosis {
    private static let shownMoves = 3

    mutating func examineBalancer(_ balancer: DescribeBalancerResponse) {
        if balancer.isEnabled { observe("balancer", "enabled") }
        let byReason = Dictionary(grouping: balancer.moves, by: \.reason)
        for (reason, moves) in byReason.sorted(by: { $0.key < $1.key }) {
            let isRepair = moves.contains(where: \.isRepair)
            let verb = balancer.isEnabled ? "will move" : "advises moving"
            let examples = moves.prefix(Self.shownMoves).map(\.text).joined(separator: "; ")
            find(
                isRepair ? .warning : .note, isRepair ? "balancer.repair" : "balancer.moves",
                "\(reason): the balancer \(verb) \(counted(moves.count, "partition"))",
                why: "\(moves.count > Self.shownMoves ? "The first moves are" : "The plan is"): \(examples).",
                fix: balancer.isEnabled ? "martlet cluster balance --dry-run" : "martlet cluster balance")
        }
        // Without a balancer that acts, other findings name the same problems.
        for obstacle in balancer.obstacles where balancer.isEnabled {
            find(
                .note, "balancer.obstacle", "the balancer has to wait: \(obstacle)",
                why: "The balancer continues by itself when this is over.", fix: "martlet cluster brokers")
        }
        for broker in balancer.brokersInMaintenance {
            find(
                .note, "balancer.maintenance", "broker \(broker) is in maintenance",
                why: "Its replicas are not replaced, however long it is away.",
                fix: "when the work is done: martlet cluster maintenance \(broker) --end")
        }
    }
}

extension DescribeBalancerResponse.PlannedMove {
    /// For example "orders-3 from 1,2,3 to 1,2,4".
    fileprivate var text: String {
        func list(_ ids: [Int32]) -> String { ids.map { "\($0)" }.joined(separator: ",") }
        return "\(topic)-\(partition) from \(list(replicas)) to \(list(targetReplicas))"
    }
}
