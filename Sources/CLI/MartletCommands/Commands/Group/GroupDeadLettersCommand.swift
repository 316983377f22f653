import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRuntime
import MartletTextFormats
import MartletTopicRecords

struct GroupDeadLettersCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "dead-letters", abstract: "Show why the jobs of a share group have died",
            discussion: """
                It counts the dead letters by reason, says how many of them a redrive has retried, and lists the newest. \
                Messages that differ only in numbers or ids have the same reason, in which # stands for those.

                It reads the newest 100,000 records of the dead-letter topic, unless you add --all.
                """,
            examples: [
                Example("the reasons, and the newest letters", "martlet group dead-letters mailers"),
                Example(
                    "list the letters of one reason", "martlet group dead-letters mailers --reason 'unknown recipient'"),
                Example("retry them", "martlet group redrive mailers --reason 'unknown recipient' --execute"),
            ], seeAlso: ["martlet group redrive", "martlet group describe"])
    }

    @Argument(valueName: "GROUP", kind: .group, help: "The share group.")
    var group: String
    @Option(valueName: "TEXT", help: "List only the letters with this reason.")
    var reason: String?
    @Flag(help: "List only the letters that were not retried.")
    var hideRetried = false
    @Option(valueName: "N", help: "How many letters to list, from 0 to 1000.")
    var count = 10
    @Flag(help: "Read the whole dead-letter topic.")
    var all = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard (0...1_000).contains(count) else { throw ValidationError("--count must be from 0 to 1000") }
    }

    func run() throws {
        var options = DeadLetterScan.Options()
        options.readsAll = all
        options.reason = reason.map(DeadLetterReason.init)
        options.listsRetried = !hideRetried
        options.letterLimit = count
        try ClusterSession.run(connection) { session in
            let scan = try session.call {
                DeadLetterScan.open(group, options: options, client: session.client, completion: $0)
            }
            while !scan.rest.ranges.isEmpty { try session.call(scan.step) }
            session.write(output.choose(scan.text(now: session.eventLoop.wallTime), object: scan.json))
        }
    }
}

extension DeadLetterScan {
    fileprivate func text(now: WallTime) -> String {
        func age(at timestamp: Int64) -> String { "\(Waiting.text(now.ageMs(of: timestamp))) ago" }
        var reasons = TextTable(["not retried", "retried", "newest", "reason"], overflow: .wrap)
        for entry in summary.reasons {
            let waiting = entry.count - entry.retried
            reasons.append(["\(waiting)", "\(entry.retried)", age(at: entry.lastTimestamp), entry.reason.text])
        }
        var letters = TextTable(["letter", "original", "key", "attempts", "died", "retried", "message"])
        for letter in summary.letters {
            letters.append([
                letter.place.description, letter.original.description, letter.key ?? "-",
                letter.attempts.map(String.init) ?? "-", age(at: letter.timestamp), letter.isRetried ? "yes" : "no",
                letter.message,
            ])
        }
        var text = reasons.isEmpty ? "no dead letters in \(rest.topic)\n" : reasons.fitted
        if summary.ungroupedCount > 0 {
            text += "and \(counted(summary.ungroupedCount, "letter")) with further reasons\n"
        }
        if pendingCount > 0 {
            let cause = pendingProblem.map { ": \($0.onOneLine)" } ?? ""
            text += "\(counted(pendingCount, "dead letter")) not written yet\(cause)\n"
        }
        if skippedCount > 0 {
            text += "\(countedByOffsets(skippedCount, "older record")) of \(rest.topic) not read; --all reads them\n"
        }
        return letters.isEmpty ? text : text + "\n" + letters.fitted
    }
}
