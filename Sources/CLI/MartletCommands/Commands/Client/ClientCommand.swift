import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletServerAdmin
import MartletTextFormats

struct ClientCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "client", abstract: "See why a producer or a consumer is slow",
            discussion: """
                These commands show what the brokers see of the clients with one client id, what those report about \
                themselves while they are watched (KIP-714), and which setting is the likely cause. \
                'martlet cluster clients' lists the client ids. Apache Kafka does not report its clients.
                """,
            examples: [
                Example("batch sizes, errors and throttling", "martlet client describe checkout"),
                Example("also the client's own figures", "martlet client watch checkout"),
            ],
            subcommands: [ClientDescribeCommand.self, ClientWatchCommand.self, ClientUnwatchCommand.self],
            seeAlso: ["martlet cluster clients", "martlet quota get"])
    }
}

struct ClientDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe", abstract: "Show a client's figures, and hints about its settings",
            discussion: """
                The client's own figures are there while it is watched, and for 15 minutes afterwards. A user who may \
                not describe the cluster sees only their own clients. The status is 1 if a broker does not respond.
                """,
            examples: [Example("the clients with the id checkout", "martlet client describe checkout")],
            seeAlso: ["martlet client watch", "martlet cluster clients"])
    }

    @Argument(valueName: "CLIENT-ID", help: "The client id.")
    var clientID: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let admin = ClientAdmin(client: session.client, clientID: clientID)
            let report = try session.callForClientReports(admin.describe)
            session.show(report, json: output.json)
            if !output.json, report.state == .unwatched {
                session.write("'\(session.hint("martlet client watch CLIENT-ID"))' watches it.\n")
            }
            try session.failIfIncomplete(because: report.problems)
        }
    }
}

struct ClientUnwatchCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "unwatch", abstract: "End the watch of a client before its time is up",
            examples: [Example("end a watch", "martlet client unwatch checkout")], seeAlso: ["martlet client watch"])
    }

    @Argument(valueName: "CLIENT-ID", help: "The client id.")
    var clientID: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let admin = ClientAdmin(client: session.client, clientID: clientID)
            try session.callForClientReports(admin.unwatch)
            let text = "The client is not watched any more.\n"
            session.write(output.choose(text, result: "unwatched", ["clientId": .string(clientID)]))
        }
    }
}
