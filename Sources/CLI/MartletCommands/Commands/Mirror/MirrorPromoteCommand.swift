import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct MirrorPromoteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "promote", abstract: "End the mirroring, and let the topics take records",
            discussion: """
                Stop the producers and consumers at the source first. The command waits until all records are mirrored, no \
                transaction is open and the source has been quiet for a while; then it mirrors the offsets of groups once more, and \
                promotes. Producers that have come here early wait until then. A promotion cannot be undone, and what is written \
                to the source afterwards is not mirrored.
                """,
            examples: [
                Example("all topics of a mirror", "martlet mirror promote kafka.example"),
                Example(
                    "one topic, while the others are still mirrored", "martlet mirror promote kafka.example orders"),
                Example("the source is lost: take what there is", "martlet mirror promote kafka.example --now"),
            ], seeAlso: ["martlet mirror status"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @Argument(
        isRequired: false, valueName: "TOPIC", help: "Only these mirrored topics, by their names in this cluster.")
    var topics: [String]
    @Flag(help: "Do not wait for the source. Open transactions are aborted, and the command says what is missing.")
    var now = false
    @Option(unit: .seconds, help: "For how long the source must have taken no record.")
    var quiet: UInt16 = 3
    @Option(valueName: "NAME", help: "Promote although this group cannot get its offsets; can be repeated.")
    var skipGroup: [String] = []
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.runOnMirrors(connection) { session in
            let (status, warnings): (MirrorStatus, [String]) = try session.runMirrorTool { tool, completion in
                let promotion = Promotion(
                    of: name, topics: topics, quietMs: Int64(quiet) * 1_000, skippedGroups: skipGroup, tool
                ) {
                    completion(($0, $1))
                }
                if now { promotion.promoteNow() } else { promotion.awaitEnd() }
            }
            show(status, warnings: warnings, session)
        }
    }

    private func show(_ status: MirrorStatus, warnings: [String], _ session: ClusterSession) {
        var table = TextTable(["partition", "mirror's end", "missing"], indentation: 2)
        for (name, _, partition) in status.rows {
            let missing = partition.lag.map { "\($0 &+ Int64(partition.deletedOffsets.count))" }
            table.append([name, "\(partition.verifiedOffset)", missing ?? "unknown"])
        }
        var text =
            "promoted \(counted(status.topics.count, "topic")) of \(name)\n" + (table.isEmpty ? "" : table.fitted)
        text += warnings.map { "\($0.onOneLine)\n" }.joined()
        let subject = status.json.merging(JSON(members: ["warnings": .strings(warnings)]))
        session.write(output.choose(text, result: "promoted", of: subject))
    }
}
