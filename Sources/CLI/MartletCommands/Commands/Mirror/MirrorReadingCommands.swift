import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin

struct MirrorListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List the mirrors of this cluster",
            examples: [Example("a line for each mirror", "martlet mirror list")], seeAlso: ["martlet mirror status"])
    }

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.runOnMirrors(connection) { session in
            let mirrors = try session.send(MirrorCommand(.describe, ""))
            if output.json {
                session.write(mirrors.jsonLines)
                return
            }
            var table = TextTable(
                ["mirror", "source", "selects", "state", "topics", "lag", "behind"], overflow: .wrap)
            for each in mirrors {
                table.append([
                    each.name, each[.source] ?? "", each[.topics] ?? "", each.stateText, "\(each.topics.count)",
                    "\(each.lag)",
                    each.behindText,
                ])
            }
            if table.isEmpty { session.noteNoMirrors() } else { session.write(table.fitted) }
        }
    }
}

struct MirrorStatusCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "status",
            abstract: "Show how far each partition is mirrored, and what is in the way",
            discussion: """
                'verified' is the offset up to which each batch had the right checksum when it arrived and when it was read back \
                from the disk. 'behind' is how long ago the mirrored partition last had all that the source had.

                The exit status is 1 if a mirror has a problem, or if a partition is halted, waiting or unknown. A lag or a \
                pause is no failure.
                """,
            examples: [
                Example("all mirrors", "martlet mirror status"),
                Example("one mirror, for a script", "martlet mirror status kafka.example --json"),
            ], seeAlso: ["martlet mirror promote"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror; without it, all of them.")
    var name: String?
    @Flag(help: "Write one JSON object per mirror.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.runOnMirrors(connection) { session in
            let mirrors = try session.send(MirrorCommand(.describe, name ?? ""))
            if mirrors.isEmpty { session.noteNoMirrors() }
            let texts = mirrors.map {
                json ? "\($0.json)\n" : $0.text(session.terminal.outputStyle, hint: session.hint)
            }
            session.write(texts.joined(separator: json ? "" : "\n"))
            if mirrors.contains(where: \.isTroubled) { throw ExitCode.failure }
        }
    }
}

extension ClusterSession {
    fileprivate func noteNoMirrors() {
        terminal.writeError("no mirrors; '\(hint("martlet mirror create --from HOST:PORT TOPIC"))' makes one\n")
    }
}
