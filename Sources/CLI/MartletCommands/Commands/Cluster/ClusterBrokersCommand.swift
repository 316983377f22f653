import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct ClusterBrokersCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "brokers", abstract: "Show what each broker leads and has, and whether it lags behind",
            discussion: """
                A fenced broker is one that the others take for dead: it leads nothing until it is back. A broker is behind \
                with a partition if its replica is not in sync. A demoted broker runs, but others have taken over its work.
                """,
            examples: [
                Example("all brokers", "martlet cluster brokers"),
                Example("one JSON object per line", "martlet cluster brokers --json"),
                Example("wait until a restarted broker has caught up", "martlet cluster brokers --wait"),
            ],
            seeAlso: [
                "martlet cluster can-stop", "martlet cluster balance", "martlet cluster demote",
                "martlet topic describe",
            ])
    }

    @Flag(help: "Wait until all brokers and etcd work, and all replicas are in sync. \(RepeatedCheck.waitHelp)")
    var wait = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        guard wait else { return try ClusterSession.run(connection, show) }
        try RepeatedCheck.inSession(connection, repeats: true) { check in
            let session = check.session
            let answer = try check.run(session.admin.cluster.checkCompleteness)
            guard answer.obstacles.isEmpty else {
                throw CommandFailure(
                    "the time is up: \(answer.reasons.joined(separator: "; "))",
                    advice: "'\(session.hint("martlet doctor"))' says more.")
            }
            try show(session)
        }
    }

    /// Versions and maintenance are left out if the brokers do not tell them.
    private func show(_ session: ClusterSession) throws {
        let layout = try session.call(session.admin.cluster.layout)
        let check = try session.wait { session.admin.cluster.check(CheckClusterRequest(), completion: $0) }
        let maintained = try session.wait(BalancerAdmin(client: session.client).brokersInMaintenance)
        let rows = layout.brokerSummaries.map {
            BrokerRow($0, check: try? check.get(), inMaintenance: try? maintained.get())
        }
        session.write(json ? rows.jsonLines : table(of: rows).fitted)
    }

    private func table(of rows: [BrokerRow]) -> TextTable {
        var table = TextTable(
            ["broker", "address", "version", "rack", "leads", "partitions", "size", "behind", ""], overflow: .wrap)
        for row in rows { table.append(row.cells) }
        return table
    }
}

/// Each optional is nil if it is unknown.
private struct BrokerRow: JSONRepresentable {
    private let summary: BrokerSummary
    private let responds: Bool?
    private let isInMaintenance: Bool?
    private var version: String?

    init(_ summary: BrokerSummary, check: CheckClusterResponse?, inMaintenance: Set<Int32>?) {
        self.summary = summary
        let checked = check?.brokers.first { $0.brokerId == summary.broker.id }
        responds = check == nil ? nil : checked != nil
        isInMaintenance = inMaintenance?.contains(summary.broker.id)
        guard let checked, !checked.softwareVersion.isEmpty else { return }
        version = checked.softwareVersion + (checked.commit.isEmpty ? "" : "+\(checked.commit.prefix(8))")
    }

    var cells: [String] {
        let broker = summary.broker
        let load = summary.load
        return [
            "\(broker.id)", "\(broker.endpoint)", version ?? "-", broker.rack ?? "-", "\(load.leaders)",
            "\(summary.partitionCount)", summary.size.map { byteCountText($0) } ?? "-", "\(load.behind)", stateText,
        ]
    }

    var json: JSON {
        summary.json.merging(
            JSON(members: [
                "version": .nullable(version), "responds": responds.map(JSON.bool) ?? .null,
                "maintenance": isInMaintenance.map(JSON.bool) ?? .null,
            ]))
    }

    /// Empty for a healthy broker.
    private var stateText: String {
        var states: [String] = []
        if summary.broker.isFenced {
            states.append("fenced")
        } else if responds == false {
            states.append("no response")
        }
        if let demotion = summary.broker.demotion { states.append("demoted \(demotion.reason)") }
        if isInMaintenance == true { states.append("in maintenance") }
        return states.joined(separator: ", ")
    }
}
