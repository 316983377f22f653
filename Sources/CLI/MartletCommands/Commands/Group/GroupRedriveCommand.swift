import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRecordStreams
import MartletRuntime
import MartletTextFormats
import MartletTopicRecords

struct GroupRedriveCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "redrive", abstract: "Send the dead letters of a share group back",
            discussion: """
                Without --execute it only counts. With it, the command writes each record to its topic again: the copy in the dead \
                letter, or else the original. Other groups that read the topic get it too, so the command names them and asks.

                With --in-place it writes nothing, and only this group gets the record again. The original must still exist.

                With martlet.share.order.on.dead=block, a record is delivered in place whenever its original exists. A record \
                with a key is sent only in place, and only while it blocks that key; --again lifts both limits.

                It remembers which letters it has sent in the group GROUP.redrive, and later runs leave exactly those out. A record \
                that its topic refuses is reported, and stays for a later run. Filters look at the record as it was written.
                """,
            examples: [
                Example("see what would be sent", "martlet group redrive mailers"),
                Example("send all back", "martlet group redrive mailers --execute"),
                Example("one reason", "martlet group redrive mailers --reason 'unknown recipient' --execute"),
                Example("only some", "martlet group redrive mailers --grep example.org --execute"),
                Example(
                    "what died in the last hour, for this group alone",
                    "martlet group redrive mailers --from 1h --in-place --execute"),
            ],
            seeAlso: ["martlet group dead-letters", "martlet group describe", "martlet group skip", "martlet replay"])
    }

    @Argument(valueName: "GROUP", kind: .group, help: "The share group.")
    var group: String
    @Option(valueName: "TIME", help: "Only records that died at this time or later, like 2026-11-25T20:45:56Z or 15m.")
    var from: PastTimeArgument?
    @Option(valueName: "TIME", help: "Only records that died before this time.")
    var until: PastTimeArgument?
    @Option(valueName: "RECORDS", help: "Only the letters of these records, like mails-0@17 or mails-0@17-42.")
    var record: [RecordRangeArgument]
    @Option(valueName: "LETTERS", help: "Only these letters, like dlq.mails-0@3 or dlq.mails-0@3-9.")
    var letter: [RecordRangeArgument]
    @Option(valueName: "TEXT", help: "Only letters with this reason, as 'martlet group dead-letters' shows it.")
    var reason: String?
    @Flag(help: "Have only this group get the originals again, and write nothing to their topics.")
    var inPlace = false
    @Option(valueName: "N", help: "Leave out records that were already written back N times.")
    var maxRedrives = 3
    @Flag(help: "Include the letters that earlier runs have sent.")
    var again = false
    @OptionGroup var mode: ExecutionOptions
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Filters") var filters: FilterOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws { if maxRedrives < 1 { throw ValidationError("--max-redrives must be at least 1") } }

    func run() throws {
        let readers = try warnAndConfirm()
        try open { redrive, session in
            var total = Redrive.Tally()
            var isInterrupted = false
            let producer = mode.execute ? Producer(client: session.client, configuration: Redrive.producing) : nil
            // The first interrupt lets the step end, so that it is not repeated. A second one ends the command.
            session.onInterrupt = {
                isInterrupted = true
                session.onInterrupt = nil
            }
            redrive.waitsLonger = {
                if !isInterrupted { session.reportWaitForRedrive(of: group) }
                return !isInterrupted
            }
            while !redrive.rest.ranges.isEmpty, !isInterrupted, total.failure == nil {
                total.add(try session.wait { redrive.step(by: producer, completion: $0) })
            }
            try show(total, of: redrive, otherReaders: readers, session)
        }
    }

    /// Returns the other groups that get the records.
    private func warnAndConfirm() throws -> [String] {
        var readers: [String] = []
        var warnings: [String] = []
        try open { redrive, session in
            readers = try session.call(redrive.findOtherReaders)
            if mode.execute {
                if let warning = redrive.repetitionWarning { warnings.append(warning) }
            } else {
                warnings = try session.call(redrive.findWarnings)
            }
        }
        if !readers.isEmpty {
            let names = readers.joined(separator: ", ")
            warnings.append("without --in-place, these groups get the written records too: \(names)")
        }
        for warning in warnings {
            if mode.execute {
                try confirmation.requireConfirmation(
                    warning: warning.onOneLine, action: "Send them", declined: "nothing is sent")
            } else {
                Terminal.current().warn(warning)
            }
        }
        return readers
    }

    private func open(_ body: (Redrive, ClusterSession) throws -> Void) throws {
        var options = RedriveOptions()
        let filter = try filters.filter(formats: BinaryFormats(), registry: registry, connection: connection)
        defer { filter.warnOfMissingFields() }
        options.filter = filter
        options.maximumRedrives = maxRedrives
        options.includesSent = again
        options.records = record.map(\.range)
        options.letters = letter.map(\.range)
        options.reason = reason.map(DeadLetterReason.init)
        options.isInPlace = inPlace
        let now = WallTime.current()
        options.times = try TimeRange(from: from?.position(now: now), until: until, now: now)
        try ClusterSession.run(connection) { session in
            let redrive = try session.call { Redrive.open(group, options, client: session.client, completion: $0) }
            try body(redrive, session)
        }
    }

    private func show(_ total: Redrive.Tally, of redrive: Redrive, otherReaders: [String], _ session: ClusterSession)
        throws
    {
        let hasFailed = total.hasFailed(isDryRun: !mode.execute)
        let isComplete = redrive.rest.ranges.isEmpty && !hasFailed
        var text = total.gone.map { "gone: \($0.onOneLine)\n" }.joined()
        text += total.refused.map { "refused: \($0.record.onOneLine): \($0.reason.onOneLine)\n" }.joined()
        if total.looping > 0 {
            text += "left out by --max-redrives \(maxRedrives): \(counted(total.looping, "record"))\n"
        }
        if total.resolved > 0 {
            text +=
                "left out, because they no longer block their keys or came back by a reset (see --again): "
            text += "\(counted(total.resolved, "record"))\n"
        }
        let verb = mode.execute ? "sent" : "would send"
        let manner =
            switch (redrive.prefersInPlace, total.written) {
            case (false, _): ""
            case (true, 0): ", in place"
            case (true, let written): ", in place except for \(counted(written, "record")) without an original"
            }
        text += "\(verb) \(counted(total.sent, "record")) back from \(redrive.rest.topic)\(manner)\n"
        let resultIfComplete = mode.execute ? "sent" : "planned"
        session.write(
            output.choose(
                text, result: isComplete ? resultIfComplete : "incomplete",
                [
                    "group": .string(group), "count": .integer(total.sent), "looping": .integer(total.looping),
                    "gone": .strings(total.gone), "refused": total.json["refused"] ?? .null,
                    "otherReaders": .strings(otherReaders), "resolved": .integer(total.resolved),
                    "inPlace": .bool(redrive.prefersInPlace), "written": .integer(total.written),
                    "unjudged": total.unjudged.json,
                ]))
        total.unjudged.report()
        if let failure = total.failure { session.report(failure) }
        if !mode.execute, total.sent > 0 {
            let verb = redrive.prefersInPlace ? "changed" : "written"
            session.terminal.writeError("nothing was \(verb); add --execute to do it\n")
        }
        if hasFailed { throw ExitCode.failure }
        guard isComplete else { throw ExitCode.interrupted }
    }
}

extension ClusterSession {
    /// Such a wait needs no limit: every run has an end, and the lock of one that has died ends within seconds.
    func reportWaitForRedrive(of group: String) {
        terminal.writeError("waiting for another redrive of \(group.onOneLine) to end\n")
    }
}
