import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText

struct ClusterClientsCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "clients", abstract: "Show who is connected, and what they write and read",
            discussion: """
                There is a row for each connection, the busiest first. A user who may not describe the cluster sees only \
                their own. Apache Kafka does not report its clients.
                """,
            examples: [
                Example("all connections", "martlet cluster clients"),
                Example("who uses a topic", "martlet cluster clients --topic orders"),
            ], seeAlso: ["martlet client describe", "martlet top", "martlet quota set"])
    }

    @Option(
        name: .long(short: "t"), valueName: "TOPIC", kind: .topic, help: "Only those that write or read this topic.")
    var topic: String?
    @Flag(help: "Also the connections of the brokers and of their consoles.")
    var `internal` = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection.withReservedRoom) { session in
            let result = try session.wait {
                session.admin.usage.clients(of: topic, withInternal: self.internal, completion: $0)
            }
            if case .failure(let error) = result, error.code == .unsupportedVersion {
                throw CommandFailure(
                    "these brokers do not report their clients",
                    advice: "'\(session.hint("martlet group describe"))' shows the members of groups.")
            }
            let all = try result.get()
            let clients = all.items.busiestFirst
            session.write(output.json ? clients.jsonLines : TextTable(clients: clients).fitted)
            if !output.json, !clients.idsWithSmallBatches.isEmpty {
                let command = session.hint("martlet client describe CLIENT-ID")
                session.terminal.warn("\(named(clients.idsWithSmallBatches)): small batches; see '\(command)'")
            }
            try session.failIfIncomplete(because: all.problems)
        }
    }

}

extension TextTable {
    init(clients: some Sequence<ClientSummary>) {
        self.init(["client", "in/s", "out/s", "records/batch", "writes", "reads", "host", "user", "broker", "software"])
        for summary in clients {
            let client = summary.connection
            append([
                client.clientId, Cell.byteRate(client.rates.bytesIn), Cell.byteRate(client.rates.bytesOut),
                Cell.rate(summary.batchSizes?.recordsPerBatch),
                Cell.names(client.writes), Cell.names(client.reads), client.host, client.principal, "\(summary.broker)",
                client.software ?? "-",
            ])
        }
    }
}
