import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletPlainText

extension ReassignmentPlan {
    /// The number of moves that are shown one by one.
    private static let shownMoves = 20

    /// The moves, and what each broker has before and after them.
    var text: String {
        let moves = moves
        let hasReasons = moves.contains { $0.reason != nil }
        let headings = ["topic", "partition", "from", "to", "replicates"] + (hasReasons ? ["reason"] : [])
        var table = TextTable(headings, overflow: .wrap)
        for move in moves.prefix(ReassignmentPlan.shownMoves) {
            let cells = [
                move.partition.topic, "\(move.partition.partition)", list(move.from), list(move.to),
                move.added.isEmpty ? "nothing" : byteCountText(move.bytes),
            ]
            table.append(cells + (hasReasons ? [move.reason ?? ""] : []))
        }
        var text = table.fitted
        if moves.count > ReassignmentPlan.shownMoves {
            text += "and \(counted(moves.count - ReassignmentPlan.shownMoves, "more partition"))\n"
        }
        return "\(text)\n\(brokerTable.fitted)\n"
    }

    private var brokerTable: TextTable {
        let old = before.loads
        let new = after.loads
        let oldLeaders = before.preferredLeaders
        let newLeaders = after.preferredLeaders
        var table = TextTable(["broker", "partitions", "leads", "size"])
        for broker in before.brokers {
            let from = old[broker.id] ?? BrokerLoad()
            let to = new[broker.id] ?? BrokerLoad()
            table.append([
                "\(broker.id)", change("\(from.partitions)", "\(to.partitions)"),
                change("\(oldLeaders[broker.id, default: 0])", "\(newLeaders[broker.id, default: 0])"),
                change(byteCountText(from.size), byteCountText(to.size)),
            ])
        }
        return table
    }

    private func change(_ from: String, _ to: String) -> String { from == to ? from : "\(from) -> \(to)" }
    private func list(_ ids: [Int32]) -> String { ids.map { "\($0)" }.joined(separator: ",") }
}
