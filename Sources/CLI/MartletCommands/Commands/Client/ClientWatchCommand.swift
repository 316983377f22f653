import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

struct ClientWatchCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "watch", abstract: "Have a client report its own figures for a limited time, and show them",
            discussion: """
                The figures are printed every five seconds. The first report of the client usually takes up to 40 \
                seconds, because it learns of the watch only when it next asks for its subscription. The watch ends by \
                itself, even if this command is interrupted. It needs the permission to alter the cluster's settings.
                """,
            examples: [
                Example("watch for ten minutes", "martlet client watch checkout"),
                Example("wait for the first report", "martlet client watch checkout --once"),
                Example("begin a watch, and look later", "martlet client watch checkout --for 1h --detach"),
            ], seeAlso: ["martlet client describe", "martlet client unwatch"])
    }

    @Argument(valueName: "CLIENT-ID", help: "The client id.")
    var clientID: String
    @Option(name: .customLong("for"), unit: .seconds, help: "How long the watch lasts, from 1s to 24h.")
    var seconds = Int32(ClientAdmin.defaultWatchMs / 1_000)
    @Flag(help: "Print only the first report, or why there is none, and end.")
    var once = false
    @Flag(help: "Only begin the watch.")
    var detach = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    private var durationMs: Int64 { Int64(seconds) * 1_000 }

    func validate() throws {
        guard ClientAdmin.watchDurationsMs.contains(durationMs) else {
            throw ValidationError("--for must be a duration from 1s to 24h, such as 10m")
        }
        if once, detach { throw ValidationError("give either --once or --detach") }
    }

    func run() throws {
        try ClusterSession.run(connection) { session in
            let admin = ClientAdmin(client: session.client, clientID: clientID)
            try session.callForClientReports { admin.watch(forMs: durationMs, completion: $0) }
            guard detach else { return try follow(admin, session: session) }
            session.write(
                output.choose("The client is watched for \(Waiting.text(durationMs)).\n", result: "watched", of: nil))
        }
    }

    /// Prints reports until the watch has ended.
    private func follow(_ admin: ClientAdmin, session: ClusterSession) throws {
        var isFirst = true
        while true {
            let report = try session.callForClientReports(admin.describe)
            let isLast = report.watchRemainingMs == nil || once && report.state != .waiting
            if isLast || !once {
                if !isFirst, !once, !output.json { session.write("\n") }
                let isStillRead = session.show(report, json: output.json)
                if isLast || !isStillRead { return try session.failIfIncomplete(because: report.problems) }
                session.warn(report.problems)
            } else if isFirst {
                session.terminal.writeError("\(report.status)\n")
            }
            isFirst = false
            try session.sleep(for: .seconds(once ? 1 : 5))
        }
    }
}
