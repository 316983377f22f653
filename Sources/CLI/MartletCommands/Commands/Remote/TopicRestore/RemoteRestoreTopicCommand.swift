import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletRemoteStorage
import MartletRuntime
import MartletServerAdmin
import MartletTextFormats

/// The variant of `martlet remote restore` that `--topic` selects.
struct RemoteRestoreTopicCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "restore", abstract: "Restore one topic into the running cluster",
            discussion: """
                Brings back a topic's records with their offsets, its settings, and the positions of its groups and queues. \
                It takes the newest complete restore point that has the topic, and never overwrites a topic. No partition \
                serves before all are restored. It needs the permission Alter on the cluster, and no access to the bucket.

                The brokers go on if the command is interrupted. Run it again to wait for them, or delete the topic to cancel.
                """,
            examples: [
                Example("see what would come back", "martlet remote restore --topic orders --dry-run"),
                Example("get a deleted topic back", "martlet remote restore --topic orders"),
                Example(
                    "copy a topic as it was two hours ago",
                    "martlet remote restore --topic orders --at 2h --as orders-old"),
            ], seeAlso: ["martlet remote points", "martlet remote status"])
    }

    @Option(valueName: "NAME", help: "The topic, by its name in the backup.")
    var topic: String
    @Option(valueName: "NEWNAME", help: "Give the restored topic this name.")
    var `as`: String?
    @OptionGroup var pointOptions: PointOptions
    @Flag(help: "Read all records first, and skip those that are missing or corrupt.")
    var allowDamage = false
    @Flag(help: "Turn off the topic's retention if records have expired since the point.")
    var keepExpired = false
    @Flag(help: "Only show what would be restored.")
    var dryRun = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    private var newName: String { self.as ?? topic }

    func validate() throws {
        guard !topic.isEmpty, !newName.isEmpty else { throw ValidationError("--topic and --as need a name") }
    }

    func run() throws {
        let terminal = Terminal.current()
        let now = WallTime.current()
        var request = try planRequest(now: now)
        let planned = try send(request)
        var report = TopicRestoreReport(request: request, response: planned, now: now)
        if output.json { terminal.writeError(report.text) } else { try terminal.write(report.text) }
        guard !dryRun else {
            return try terminal.write(
                output.choose("nothing was changed: this was a dry run\n", result: "planned", of: report.json))
        }
        if planned.topicId.isZero {
            try confirmation.confirm("Restore it?", declined: "nothing is restored")
            request.action = TopicRestoreAction.begin.rawValue
            request.point = planned.point
            report.response.topicId = try send(request).topicId
        }
        try ClusterSession.run(connection) { session in
            let watcher = TopicRestoreWatcher(of: newName, id: report.response.topicId, session: session)
            try watcher.run()
            if planned.topicId.isZero || watcher.hasWaited {
                session.write(output.choose("restored \(newName)\n", result: "restored", of: report.json))
            } else {
                let text =
                    "nothing was restored now: that restore has finished. For another copy, add --as NEWNAME\n"
                session.write(output.choose(text, result: "unchanged", of: report.json))
            }
        }
    }

    private func planRequest(now: WallTime) throws -> RestoreTopicRequest {
        var request = RestoreTopicRequest(
            action: TopicRestoreAction.plan.rawValue, topic: topic, newName: newName, keepsExpired: keepExpired,
            allowsDamage: allowDamage)
        switch try pointOptions.selection(now: now) {
        case .newest: break
        case .at(let time): request.time = max(time, 0)
        case .named(let point): request.point = point.description
        }
        return request
    }

    private func send(_ request: RestoreTopicRequest) throws -> RestoreTopicResponse {
        try ClusterSession.run(connection) { session in
            try session.call { session.admin.backup.restoreTopic(request, completion: $0) }
        }
    }
}
