import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletRuntime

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
                Example("wait before the next broker is restarted", "martlet cluster brokers --wait"),
            ], seeAlso: ["martlet cluster balance", "martlet cluster demote", "martlet topic describe"])
    }

    @Flag(help: "Wait until all brokers run and all replicas are in sync.")
    var wait = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { show($0, WaitNotice($0.terminal)) }
    }

    private func show(_ session: ClusterSession, _ notice: WaitNotice) {
        session.call(session.admin.cluster.layout) { layout in
            session.write(json ? layout.brokerSummaries.jsonLines : layout.brokerTable.fitted)
            session.finish()
        }
    }
}

extension ClusterLayout {
    fileprivate var brokerTable: TextTable {
        var table = TextTable(
            ["broker", "address", "rack", "leads", "partitions", "size", "behind", ""], overflow: .wrap)
        for summary in brokerSummaries {
            let broker = summary.broker
            let load = summary.load
            table.append([
                "\(broker.id)", "\(broker.endpoint)", broker.rack ?? "-", "\(load.leaders)",
                "\(summary.partitionCount)",
                byteCountText(load.size), "\(load.behind)", broker.stateText,
            ])
        }
        return table
    }
}

extension RegisteredBroker {
    /// Empty for a healthy broker.
    fileprivate var stateText: String {
        var states: [String] = []
        if isFenced { states.append("fenced") }
        if let demotion { states.append("demoted \(demotion.reason)") }
        return states.joined(separator: ", ")
    }
}
