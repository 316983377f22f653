import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

struct QueueCreateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "create", abstract: "Create a queue: its topic, its dead-letter topic and its share group",
            discussion: """
                The workers get all jobs, including those that were written before the first worker came, but none of an aborted transaction. A job that fails \
                is retried after a growing pause. One that is rejected or keeps failing is copied to the topic dlq.NAME, \
                from which you can retry it.

                The topic keeps a job for --retention, and until it is finished. Dead letters are kept twice as long, and \
                until they are retried. The queue refuses new jobs before the unfinished ones fill the disk.

                You can repeat the command. It creates only what is missing. If a part exists with other settings, it \
                changes nothing, and says what differs.
                """,
            examples: [
                Example("a queue whose share group is called mails too", "martlet queue create mails"),
                Example(
                    "six partitions, and ten attempts for each job",
                    "martlet queue create mails --group mailers --partitions 6 --config share.delivery.count.limit=10"),
            ], seeAlso: ["martlet group describe", "martlet group dead-letters"])
    }

    @Argument(valueName: "NAME", help: "The name of the topic of the jobs.")
    var name: String
    @Option(name: .long(short: "g"), valueName: "GROUP", help: "The share group of the workers. (default: NAME)")
    var group: String?
    @Option(name: .long(short: "p"), valueName: "N", help: "The number of partitions of the topic of the jobs.")
    var partitions: Int32?
    @Option(name: .long(short: "r"), valueName: "N", help: "The number of replicas of each partition.")
    var replicationFactor: Int16?
    @Option(valueName: "DURATION", help: "How long jobs are kept. Unfinished ones stay longer. (default: 14d)")
    var retention: DurationArgument?
    @Option(
        valueName: "SIZE",
        help:
            "The most that a partition keeps. Beyond it, finished jobs are deleted or new ones refused. (default: none)"
    )
    var retentionBytes: String?
    @Option(name: .customLong("config", short: "c"), valueName: "KEY=VALUE", help: "A further setting of the group.")
    var settings: [SettingArgument]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        if let partitions, partitions < 1 { throw ValidationError("--partitions must be at least 1") }
        if let replicationFactor, replicationFactor < 1 {
            throw ValidationError("--replication-factor must be at least 1")
        }
        if let retention, !NewQueue.retentionRangeMs.contains(retention.milliseconds) {
            throw ValidationError("--retention must be a duration of at least 1s, like 14d")
        }
    }

    func run() throws {
        var queue = NewQueue(name: name, group: group)
        queue.partitionCount = partitions
        queue.replicationFactor = replicationFactor
        if let retention { queue.retentionMs = retention.milliseconds }
        if let retentionBytes {
            guard let limit = NewQueue.retentionBytes(parsing: retentionBytes) else {
                throw ValidationError("--retention-bytes must be a size like 100GiB")
            }
            queue.retentionBytes = limit
        }
        for setting in settings { queue.groupSettings[setting.key] = setting.value }
        try ClusterSession.run(connection) { session in
            let creation = QueueCreation(queue, client: session.client)
            do {
                try session.call(creation.run)
            } catch {
                showFailure(error, of: creation, in: session)
                throw ExitCode.failure
            }
            showSuccess(of: creation, in: session)
        }
    }

    private func showSuccess(of creation: QueueCreation, in session: ClusterSession) {
        let result = creation.hasChangedAnything ? "created" : "unchanged"
        session.write(output.choose(creation.outcomeText + creation.nextStepsText, result: result, of: creation.json))
        if let warning = creation.warning { session.terminal.warn(warning) }
    }

    /// It also says how far an interrupted creation has come.
    private func showFailure(_ error: any Error, of creation: QueueCreation, in session: ClusterSession) {
        if creation.hasChangedAnything {
            session.write(output.choose(creation.outcomeText, result: "incomplete", of: creation.json))
        }
        if let error = error as? ClientError {
            session.report(error, changing: settings.map(\.key), of: .group(creation.queue.group))
        }
        if creation.hasChangedAnything {
            session.terminal.writeError("The queue is not complete. Repeat the command to finish it.\n")
        }
        if creation.breaksTopicRules {
            session.terminal.writeError(
                "Choose other values with --retention, --retention-bytes, --partitions or --replication-factor. "
                    + "Dead letters are kept twice as long as jobs.\n")
        }
        let commands = creation.resources.compactMap(\.adjustingCommand)
        if !commands.isEmpty {
            let advice = "Choose another name. Or, to make these part of the queue, change them and repeat the command:"
            session.terminal.writeError(advice + "\n" + commands.map { "  \($0)\n" }.joined())
        }
    }
}

extension QueueCreation {
    /// What was created, and what was there before.
    fileprivate var outcomeText: String {
        var lines: [String] = []
        for resource in resources where resource.state == .created || resource.state == .unchanged {
            let verb = resource.state == .unchanged ? "found" : resource.kind == .group ? "configured" : "created"
            lines.append("\(verb) \(resource.owner): \(purpose(of: resource.kind))")
            if !resource.otherSettings.isEmpty {
                lines.append("  it also has \(resource.otherSettings.joined(separator: ", "))")
            }
        }
        if startedPartitionCount > 0 {
            let partitions = counted(startedPartitionCount, "partition")
            lines.append("started group \(queue.group) at the first job of \(partitions)")
        }
        return lines.map { "\($0.onOneLine)\n" }.joined()
    }

    private func purpose(of kind: QueueResource.Kind) -> String {
        switch kind {
        case .group: "it skips no jobs, retries failed ones, and copies dead ones to \(deadLetterTopic)"
        case .deadLetterTopic:
            "it keeps dead letters until they are retried and \(Waiting.text(queue.deadLetterRetentionMs)) old\(sizeLimitText)"
        case .topic: "it keeps jobs until they are finished and \(Waiting.text(queue.retentionMs)) old\(sizeLimitText)"
        }
    }

    private var sizeLimitText: String {
        queue.retentionBytes < 0 ? "" : ", and a partition is full with \(byteCountText(queue.retentionBytes))"
    }

    fileprivate var nextStepsText: String {
        let group = shellWord(queue.group)
        return """

            Add a job:         echo hello | martlet produce \(queue.name)
            Take it:           martlet consume \(queue.name) --share --group \(group) --count 1
            Watch the queue:   martlet group describe \(group)
            See what has died: martlet group dead-letters \(group)

            """
    }
}

extension QueueResource {
    /// The command that gives an existing group or topic the queue's settings; nil if those do not differ.
    fileprivate var adjustingCommand: String? {
        guard case .different = state, !differingSettings.isEmpty else { return nil }
        let option = kind == .group ? "--group" : "--topic"
        let pairs = differingSettings.map { shellWord("\($0)=\(settings[$0] ?? "")") }
        return "martlet config set \(option) \(shellWord(name)) \(pairs.joined(separator: " "))"
    }
}

/// Quotes a text for a shell, if that is needed.
private func shellWord(_ text: String) -> String {
    let isPlain = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-=".contains($0)) }
    guard !isPlain else { return text }
    return "'\(text.printable.replacing("'", with: #"'\''"#))'"
}
