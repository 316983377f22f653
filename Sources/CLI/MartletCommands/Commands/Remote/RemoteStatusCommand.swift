import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletObjectStorage
import MartletPlainText
import MartletRuntime
import MartletServerAdmin
import MartletTextFormats

struct RemoteStatusCommand: ParsableCommand {
    private static let pollInterval = Interval.milliseconds(500)

    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "status", abstract: "Show how old the backup is, and how far a restore has come",
            discussion: """
                The exit status is 1 unless the backup runs, has a complete restore point from the last five intervals, \
                and shows neither a problem nor lost records. Warnings about the lifecycle rules of the bucket \
                do not count. With --wait it is 0 when the restore has ended, even if \
                the new backup has no point yet.
                """,
            examples: [
                Example("show the status", "martlet remote status"),
                Example("wait for the end of a restore", "martlet remote status --wait"),
            ], seeAlso: ["martlet remote checkpoint", "martlet remote points"])
    }

    @Flag(help: "Show the progress until no partition has to recover from the bucket any more.")
    var wait = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let status = try findStatus(session)
            if wait { session.terminal.writeError("no partition has to be downloaded any more\n") }
            session.write(output.choose(status.text, object: status.json))
            let isRestored = wait && status.kind != .notConfigured
            if !isRestored, let reason = status.failureReason { throw CommandFailure(reason) }
        }
    }

    /// With `--wait`, shows the progress until no partition recovers.
    private func findStatus(_ session: ClusterSession) throws -> ManageBackupResponse {
        var lastProgress = ""
        while true {
            let status = try session.call { session.admin.backup.send(.describe, completion: $0) }
            guard wait, status.recoveringPartitions > 0 else { return status }
            let progress = ([status.recoveryText] + status.problems).map { "\($0.onOneLine)\n" }.joined()
            if progress != lastProgress { session.terminal.writeError(progress) }
            lastProgress = progress
            try session.sleep(for: Self.pollInterval)
        }
    }
}

extension ManageBackupResponse {
    private var stateName: String {
        switch kind {
        case .notConfigured: "not configured"
        case .starting: "starting"
        case .running: "running"
        case .disabled: "disabled"
        case nil: "unknown"
        }
    }

    /// Why the backup cannot be relied on; nil if it can.
    fileprivate var failureReason: String? {
        if kind != .running { return "the backup is \(stateName)" }
        // A bucket with harmless lifecycle rules has these warnings for good, since the brokers do not read the rules.
        let warnings = [ObjectStoreWarning.keepsVersions, .expiresObjects].map(\.description)
        if problems.contains(where: { !warnings.contains($0) }) { return "the backup has a problem" }
        if damage.contains(where: { $0.kind == .lost }) { return "the backup has lost records" }
        return hasRecentPoint ? nil : "the backup has no recent complete restore point"
    }

    var recoveryText: String {
        "\(counted(recoveringPartitions, "partition")) with \(byteCountText(recoveringSize)) must still be downloaded"
    }

    var text: String {
        guard kind != .notConfigured else { return "there is no backup: the brokers do not have martlet.remote.url\n" }
        var lines = ["backup          \(stateName)", "url             \(url)"]
        if kind == .running {
            let age = completePointAgeMs < 0 ? "none yet" : "\(Waiting.text(completePointAgeMs)) old"
            lines.append("store           \(store)")
            lines.append("complete point  \(age)")
            lines.append("records         \(byteCountText(size))")
            lines.append("interval        \(Waiting.text(intervalMs))")
            lines.append("window          \(Waiting.text(windowMs))")
        }
        if recoveringPartitions > 0 { lines.append("recovery        \(recoveryText)") }
        lines += problems.map { "problem         \($0)" }
        lines += damage.map { "damage          \($0.text)" }
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    var json: JSON {
        JSON(members: [
            "state": .string(stateName), "url": url.isEmpty ? .null : .string(url),
            "store": store.isEmpty ? .null : .string(store), "point": point.isEmpty ? .null : .string(point),
            "isPointComplete": .bool(isPointComplete),
            "completePointAgeMs": completePointAgeMs < 0 ? .null : .integer(completePointAgeMs),
            "size": .integer(size), "intervalMs": .integer(intervalMs), "windowMs": .integer(windowMs),
            "recoveringPartitions": .integer(recoveringPartitions), "recoveringSize": .integer(recoveringSize),
            "problems": .array(problems.map(JSON.string)), "damage": .array(damage.map(\.json)),
        ])
    }
}
