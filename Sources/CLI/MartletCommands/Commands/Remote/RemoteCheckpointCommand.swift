import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

struct RemoteCheckpointCommand: ParsableCommand {
    private static let firstBackoff = Interval.milliseconds(200)
    private static let longestBackoff = Interval.seconds(5)

    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "checkpoint", abstract: "Write a complete restore point now",
            discussion: """
                The point has all records that were committed when the command began. A round may give only a partial \
                point, for example while a partition has no leader, or while the first upload is under way. The command \
                then runs further rounds until its time is up, and ends with status 1 if none was complete.
                """,
            examples: [Example("before a risky change", "martlet remote checkpoint")],
            seeAlso: ["martlet remote status", "martlet remote restore"])
    }

    @Option(valueName: "SECONDS", help: "How long further rounds are begun after a partial one.")
    var retryFor: Int32 = 60
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let deadline = session.eventLoop.now + .seconds(Int64(retryFor))
            runRound(session, deadline: deadline, backoff: Self.firstBackoff)
        }
    }

    private func runRound(_ session: ClusterSession, deadline: MonotonicTime, backoff: Interval) {
        let ended = session.orFail { (status: ManageBackupResponse) in
            if status.isPointComplete {
                session.write(output.choose("wrote the restore point \(status.point.printable)\n", object: status.json))
                return session.finish()
            }
            guard session.eventLoop.now + backoff < deadline else {
                let reasons = status.problems + (status.recoveringPartitions > 0 ? [status.recoveryText] : [])
                return session.refuse("the restore point is partial: \(reasons.joined(separator: "; "))", nil)
            }
            session.eventLoop.schedule(after: backoff) {
                runRound(session, deadline: deadline, backoff: min(backoff + backoff, Self.longestBackoff))
            }
        }
        session.admin.backup.send(.checkpoint, completion: ended)
    }
}
