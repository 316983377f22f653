import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletRuntime

struct TopCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "top", abstract: "Watch the busiest topics and clients, and the groups that lag",
            discussion: """
                The keys t, g and c show only topics, groups or clients, a shows all, and q ends the command. Without a \
                terminal it prints once.
                Rates are those of the last five seconds. Apache Kafka reports neither rates nor clients: there, records per \
                second are computed from the offsets, over one interval.
                """,
            examples: [
                Example("watch the cluster", "martlet top"),
                Example("print all rows once", "martlet top --once"),
                Example("the group that lags most", "martlet top --json | jq '.groups[0]'"),
            ], seeAlso: ["martlet topic list", "martlet group list", "martlet cluster clients"])
    }

    @Option(unit: .seconds, help: "The time between two updates.")
    var interval: UInt16 = 2
    @Flag(help: "Print once, and end.")
    var once = false
    @Flag(help: "Write one JSON object, and end.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    private var pause: Interval { .seconds(Int64(interval)) }

    func validate() throws {
        if interval < 1 { throw ValidationError("--interval must be at least 1") }
    }

    func run() throws {
        if once || json || !FullScreen.isAvailable { return try ClusterSession.run(connection, printOnce) }
        try FullScreen.run(connection) { session, screen in
            let activity = try session.call { session.admin.sampleActivity(after: nil, completion: $0) }
            try TopRun(view(of: activity, session), every: pause, on: screen, session).run()
        }
    }

    private func printOnce(_ session: ClusterSession) throws {
        var activity = try session.call { session.admin.sampleActivity(after: nil, completion: $0) }
        if activity.topics.contains(where: { $0.recordsIn == nil }) {
            try session.sleep(for: pause)
            activity = try session.call { session.admin.sampleActivity(after: activity, completion: $0) }
        }
        session.write(json ? activity.jsonLine : view(of: activity, session).text)
        try session.failIfIncomplete(
            because: activity.problems.map(\.description) + activity.topics.map(\.summary).unknownFigures)
    }

    private func view(of activity: ClusterActivity, _ session: ClusterSession) -> TopView {
        TopView(
            cluster: connection.bootstrap.argumentText, style: session.terminal.outputStyle, activity: activity,
            time: session.eventLoop.wallTime)
    }
}
