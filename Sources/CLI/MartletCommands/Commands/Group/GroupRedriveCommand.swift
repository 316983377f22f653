import Admin
import ArgumentParsing
import CommandSession
import KafkaClientCore
import PlainText
import TextFormats
import TopicRecords

struct GroupRedriveCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "redrive", abstract: "Send the dead letters of a share group back",
            discussion: """
                Without --execute it only counts. It writes each record to its topic again: the copy in the dead letter, or else the \
                original. Other groups that read the topic get it too, so the command names them and asks.

                It remembers which letters it has sent in the group GROUP.redrive, and later runs leave exactly those out. A record \
                that its topic refuses is reported, and stays for a later run. Filters look at the dead letter, not at the original.
                """,
            examples: [
                Example("see what would be sent", "martlet group redrive mailers"),
                Example("send all back", "martlet group redrive mailers --execute"),
                Example("only some", "martlet group redrive mailers --grep example.org --execute"),
            ],
            seeAlso: ["martlet group describe", "martlet replay"])
    }

    @Argument(valueName: "GROUP", kind: .group, help: "The share group.")
    var group: String
    @Option(name: .long(short: "k"), valueName: "KEY", help: "Only letters with exactly this key.")
    var key: String?
    @Option(valueName: "TEXT", help: "Only letters with this text in the key, the value or a header.")
    var grep: String?
    @Option(name: .long(short: "H"), valueName: "NAME[=VALUE]", help: "Only letters with this header.")
    var header: [String]
    @Option(valueName: "N", help: "Leave out records that were sent back so often already.")
    var maxRedrives = 3
    @Flag(help: "Include the letters that earlier runs have sent.")
    var again = false
    @Flag(help: "Write the records.")
    var execute = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws { if maxRedrives < 1 { throw ValidationError("--max-redrives must be at least 1") } }

    func run() throws {
        let readers = try warnAndConfirm()
        try open { redrive, session in
            var total = Redrive.Tally()
            var isInterrupted = false
            let producer = execute ? Producer(client: session.client, configuration: Redrive.producing) : nil
            // The first interrupt lets the step end, so that nothing is sent twice. A second one ends the command.
            session.onInterrupt = {
                isInterrupted = true
                session.onInterrupt = nil
            }
            func takeStep() {
                guard !redrive.rest.ranges.isEmpty, !isInterrupted, total.failure == nil else {
                    return show(total, of: redrive, otherReaders: readers, session)
                }
                redrive.step(by: producer) { step in
                    total.add(step)
                    takeStep()
                }
            }
            takeStep()
        }
    }

    /// Returns the other groups that get the records.
    private func warnAndConfirm() throws -> [String] {
        var readers: [String] = []
        var warnings: [String] = []
        try open { redrive, session in
            session.call(redrive.findOtherReaders) { found in
                readers = found
                if execute {
                    if let warning = redrive.repetitionWarning { warnings.append(warning) }
                    return session.finish()
                }
                session.call(redrive.findWarnings) {
                    warnings = $0
                    session.finish()
                }
            }
        }
        if !readers.isEmpty { warnings.append("these groups get the records too: \(readers.joined(separator: ", "))") }
        for warning in warnings {
            if execute {
                try confirmation.requireConfirmation(
                    warning: warning.printable, action: "Send them", declined: "nothing is sent")
            } else {
                Terminal.current().warn(warning)
            }
        }
        return readers
    }

    private func open(_ body: @escaping (Redrive, ClusterSession) -> Void) throws {
        var options = RedriveOptions()
        options.filter = RecordFilter(key: key.map { Array($0.utf8) }, text: grep, headers: header)
        options.maximumRedrives = maxRedrives
        options.includesSent = again
        try ClusterSession.run(connection) { session in
            session.call({ Redrive.open(group, options, client: session.client, completion: $0) }) { body($0, session) }
        }
    }

    private func show(_ total: Redrive.Tally, of redrive: Redrive, otherReaders: [String], _ session: ClusterSession) {
        let hasFailed = total.failure != nil || execute && !total.refused.isEmpty
        let isComplete = redrive.rest.ranges.isEmpty && !hasFailed
        var text = total.gone.map { "gone: \($0.printable)\n" }.joined()
        text += total.refused.map { "refused: \($0.record.printable): \($0.reason.printable)\n" }.joined()
        if total.looping > 0 {
            text += "left out by --max-redrives \(maxRedrives): \(counted(total.looping, "record"))\n"
        }
        text += "\(execute ? "sent" : "would send") \(counted(total.sent, "record")) back from \(redrive.rest.topic)\n"
        session.write(
            output.choose(
                text, result: !isComplete ? "incomplete" : execute ? "sent" : "planned",
                [
                    "group": .string(group), "count": .integer(total.sent), "looping": .integer(total.looping),
                    "gone": .strings(total.gone), "refused": total.json["refused"] ?? .null,
                    "otherReaders": .strings(otherReaders),
                ]))
        if let failure = total.failure { session.report(failure) }
        if !execute, total.sent > 0 { session.terminal.writeError("nothing was written; add --execute to do it\n") }
        session.finish(hasFailed ? .failure : isComplete ? .success : .interrupted)
    }
}
