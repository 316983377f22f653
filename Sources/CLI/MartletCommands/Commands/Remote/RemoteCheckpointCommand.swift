import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

struct RemoteCheckpointCommand: ParsableCommand {
    private static let backoff = Backoff(initial: .milliseconds(200), maximum: .seconds(5))
    /// Enough rounds to notice that somebody has put a lost object or a disk back.
    private static let roundsDespiteLoss = 4

    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "checkpoint", abstract: "Write a complete restore point now",
            discussion: """
                The point has all records that were committed when the command began. A round may give only a partial \
                point, for example while a partition has no leader, or while the first upload is under way. The command \
                then runs further rounds until its time is up, and ends with status 1 if none was complete.

                A point counts only if the bucket has all objects that it needs, including those of earlier rounds.
                """,
            examples: [Example("before a risky change", "martlet remote checkpoint")],
            seeAlso: ["martlet remote status", "martlet remote restore"])
    }

    @Option(unit: .seconds, help: "How long further rounds are begun after a partial one.")
    var retryFor: Int32 = 60
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let status = try writeCompletePoint(session)
            session.write(output.choose("wrote the restore point \(status.point.onOneLine)\n", object: status.json))
        }
    }

    private func writeCompletePoint(_ session: ClusterSession) throws -> ManageBackupResponse {
        let deadline = session.eventLoop.now + .seconds(Int64(retryFor))
        var failures = 0
        while true {
            let status = try session.call { session.admin.backup.send(.checkpoint, completion: $0) }
            if status.isPointComplete { return status }
            failures += 1
            let wait = Self.backoff.wait(afterFailures: failures)
            let isLossFinal = failures >= Self.roundsDespiteLoss && status.damage.contains { $0.kind == .lost }
            guard session.eventLoop.now + wait < deadline, !isLossFinal else {
                let reasons = status.problems + (status.recoveringPartitions > 0 ? [status.recoveryText] : [])
                throw CommandFailure("the restore point is partial or damaged: \(reasons.joined(separator: "; "))")
            }
            try session.sleep(for: wait)
        }
    }
}
