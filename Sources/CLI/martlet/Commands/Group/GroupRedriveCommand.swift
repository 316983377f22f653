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

                It remembers what it has sent in the offsets of the group GROUP.redrive. A later run goes on from there, also with \
                another filter. Filters look at the dead letter, not at the original.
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
    @Flag(help: "Include the letters that earlier runs have sent or left out.")
    var again = false
    @Flag(help: "Write the records.")
    var execute = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws { if maxRedrives < 1 { throw ValidationError("--max-redrives must be at least 1") } }

    func run() throws {
        var readers: [String] = []
        try open { redrive, session in
            session.call(redrive.findOtherReaders) {
                readers = $0
                session.finish()
            }
        }
        let warning = "these groups get the records too: \(readers.joined(separator: ", ").printable)"
        if !readers.isEmpty {
            if execute {
                try confirmation.requireConfirmation(warning: warning, action: "Send them", declined: "nothing is sent")
            } else {
                Terminal.current().warn(warning)
            }
        }
        try open { redrive, session in
            var (total, isInterrupted) = (Redrive.Tally(), false)
            let producer = execute ? Producer(client: session.client, configuration: Redrive.producing) : nil
            session.onInterrupt = { isInterrupted = true }
            func goOn() {
                guard !redrive.rest.ranges.isEmpty, !isInterrupted else {
                    return show(total, of: redrive, readers, session)
                }
                session.call({ redrive.step(by: producer, completion: $0) }) { step in
                    (total.sent, total.looping) = (total.sent + step.sent, total.looping + step.looping)
                    total.gone += step.gone
                    goOn()
                }
            }
            goOn()
        }
    }

    private func open(_ body: @escaping (Redrive, ClusterSession) -> Void) throws {
        var options = Redrive.Options()
        (options.filter, options.maximumRedrives, options.startsOver) = (
            RedriveFilter(key: key, text: grep, headers: header), maxRedrives, again
        )
        try ClusterSession.run(connection) { session in
            session.call({ Redrive.open(group, options, client: session.client, completion: $0) }) { body($0, session) }
        }
    }

    private func show(_ total: Redrive.Tally, of redrive: Redrive, _ readers: [String], _ session: ClusterSession) {
        let isComplete = redrive.rest.ranges.isEmpty
        var text = total.gone.map { "gone: \($0.printable)\n" }.joined()
        if total.looping > 0 {
            text += "left out by --max-redrives \(maxRedrives): \(counted(total.looping, "record"))\n"
        }
        text += "\(execute ? "sent" : "would send") \(counted(total.sent, "record")) back from \(redrive.rest.topic)\n"
        session.write(
            output.choose(
                text, result: !isComplete ? "incomplete" : execute ? "sent" : "planned",
                [
                    "group": .string(group), "count": .integer(total.sent), "looping": .integer(total.looping),
                    "gone": .strings(total.gone), "otherReaders": .strings(readers),
                ]))
        if !execute, total.sent > 0 { session.terminal.writeError("nothing was written; add --execute to do it\n") }
        session.finish(isComplete ? .success : .interrupted)
    }
}
