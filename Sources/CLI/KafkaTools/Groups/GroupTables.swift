import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections

/// A table as Java's `printf` lays it out: each cell is padded to its column's width, and one space separates the columns.
private struct PaddedTable<Row> {
    enum Width {
        /// A longer cell shifts the rest of its row.
        case fixed(Int)
        /// That of the longest cell, if it is greater.
        case atLeast(Int)
    }

    private let rows: [Row]
    /// The cells of the heading, and then those of each row.
    private var lines: [[String]]

    init(_ rows: [Row]) {
        self.rows = rows
        lines = Array(repeating: [], count: rows.count + 1)
    }

    /// - Parameter cell: nil is printed as a dash.
    mutating func add(_ heading: String, _ width: Width, cell: (Row) -> (any CustomStringConvertible)?) {
        let cells = rows.map { cell($0)?.description ?? "-" }
        let length =
            switch width {
            case .fixed(let length): length
            case .atLeast(let length): cells.reduce(length) { max($0, $1.utf16.count) }
            }
        for (index, text) in ([heading] + cells).enumerated() {
            lines[index].append(text + String(repeating: " ", count: max(0, length - text.utf16.count)))
        }
    }

    var text: String { lines.map { $0.joined(separator: " ") + "\n" }.joined() }
}

/// What has come of `--delete-offsets` in one partition.
struct OffsetDeletionRow {
    let topic: String
    /// Nil if the topic's partitions were not found.
    let partition: Int32?
    /// Nil after a success.
    let error: ClientError?
}

/// The tables that `kafka-consumer-groups` of Kafka 4.3 prints.
enum GroupTables {
    static func list(_ groups: [ListedGroup], showsType: Bool, showsState: Bool) -> String {
        var table = PaddedTable(groups)
        table.add("GROUP", .fixed(groups.reduce(15) { max($0, $1.name.utf16.count) } + 10)) { $0.name }
        if showsType {
            table.add("TYPE", .fixed(20)) { group in
                let type = group.type ?? "unknown"
                return type.prefix(1).uppercased() + type.dropFirst()
            }
        }
        if showsState { table.add("STATE", .fixed(20)) { $0.state ?? "Unknown" } }
        return table.text
    }

    /// Empty if the group has neither offsets nor assigned partitions.
    static func offsets(_ report: GroupReport, isVerbose: Bool) -> String {
        guard !report.rows.isEmpty else { return "" }
        // The members with the most partitions come first.
        let members = report.description.members.sorted { $0.assignment.count > $1.assignment.count }
        let rowsByMember = Dictionary(grouping: report.rows, by: \.member?.id)
        var table = PaddedTable(members.flatMap { rowsByMember[$0.id] ?? [] } + (rowsByMember[nil] ?? []))
        table.add("GROUP", .atLeast(15)) { _ in report.description.name }
        table.add("TOPIC", .atLeast(15)) { $0.partition.topic }
        table.add("PARTITION", .fixed(10)) { $0.partition.partition }
        if isVerbose {
            table.add("LEADER-EPOCH", .fixed(15)) {
                $0.committed.flatMap { $0.position.leaderEpoch < 0 ? nil : $0.position.leaderEpoch }
            }
        }
        table.add("CURRENT-OFFSET", .fixed(15)) { $0.committed?.offset }
        table.add("LOG-END-OFFSET", .fixed(15)) { $0.end }
        table.add("LAG", .fixed(15)) { $0.lagToEnd }
        table.add("CONSUMER-ID", .atLeast(15)) { $0.member?.id }
        table.add("HOST", .atLeast(15)) { $0.member?.javaHost }
        table.add("CLIENT-ID", .fixed(0)) { $0.member?.clientId }
        return "\n" + table.text
    }

    static func members(of group: GroupDescription, isVerbose: Bool) -> String {
        var table = PaddedTable(group.members)
        table.add("GROUP", .atLeast(15)) { _ in group.name }
        table.add("CONSUMER-ID", .atLeast(15)) { $0.id }
        if group.members.contains(where: { $0.instanceId != nil }) {
            table.add("GROUP-INSTANCE-ID", .atLeast(17)) { $0.instanceId ?? "" }
        }
        table.add("HOST", .atLeast(15)) { $0.javaHost }
        table.add("CLIENT-ID", .atLeast(15)) { $0.clientId }
        table.add("#PARTITIONS", .fixed(15)) { $0.assignment.count }
        if isVerbose {
            table.add("CURRENT-EPOCH", .fixed(15)) { $0.epoch }
            table.add("CURRENT-ASSIGNMENT", .atLeast(20)) { text(of: $0.assignment) }
            table.add("TARGET-EPOCH", .fixed(15)) { _ in group.targetEpoch }
            table.add("TARGET-ASSIGNMENT", .atLeast(20)) { text(of: $0.target ?? []) }
        } else {
            // Kafka's lines end with the space before the next column.
            table.add("", .fixed(0)) { _ in "" }
        }
        return "\n" + table.text
    }

    static func state(of group: GroupDescription, coordinator: BrokerAddress?, isVerbose: Bool) -> String {
        var table = PaddedTable([group])
        table.add("GROUP", .atLeast(15)) { $0.name }
        table.add("COORDINATOR (ID)", .atLeast(25)) { "\(coordinator?.description ?? "-")  (\($0.coordinator))" }
        table.add("ASSIGNMENT-STRATEGY", .fixed(20)) { $0.assignor.isEmpty ? nil : $0.assignor }
        table.add("STATE", .fixed(20)) { $0.state }
        if isVerbose {
            table.add("GROUP-EPOCH", .fixed(15)) { $0.epoch }
            table.add("TARGET-ASSIGNMENT-EPOCH", .fixed(25)) { $0.targetEpoch }
        }
        table.add("#MEMBERS", .fixed(0)) { $0.members.count }
        return "\n" + table.text
    }

    static func newOffsets(_ moves: [(group: String, move: OffsetMove)]) -> String {
        var table = PaddedTable(moves)
        table.add("GROUP", .atLeast(15)) { $0.group }
        table.add("TOPIC", .atLeast(15)) { $0.move.partition.topic }
        table.add("PARTITION", .fixed(10)) { $0.move.partition.partition }
        table.add("NEW-OFFSET", .fixed(0)) { $0.move.to }
        return "\n" + table.text
    }

    static func deletedOffsets(_ outcomes: [OffsetDeletionRow]) -> String {
        var table = PaddedTable(outcomes)
        table.add("TOPIC", .atLeast(15)) { $0.topic }
        table.add("PARTITION", .fixed(10)) { $0.partition }
        table.add("STATUS", .fixed(15)) { $0.error.map { "Error: \($0.javaText)" } ?? "Successful" }
        return "\n" + table.text
    }

    /// `orders:0,1;payments:0`; nil for no partitions.
    private static func text(of partitions: [TopicPartition]) -> String? {
        let topics = Dictionary(grouping: partitions, by: \.topic).map { topic, partitions in
            "\(topic):\(partitions.map { "\($0.partition)" }.sorted().joined(separator: ","))"
        }
        return topics.isEmpty ? nil : topics.sorted().joined(separator: ";")
    }
}

extension GroupDescription.Member {
    /// With the slash that Java puts before an address.
    fileprivate var javaHost: String { "/\(host)" }
}
