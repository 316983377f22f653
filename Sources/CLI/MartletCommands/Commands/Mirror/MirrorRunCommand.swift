import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct MirrorRunCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "run", abstract: "Mirror topics of another cluster for as long as this command runs",
            discussion: """
                Into Martlet this is a mirror like any other, which is paused when the command ends. The same command goes on \
                from there.

                Into Apache Kafka (-b) offsets cannot stay the same. There the command itself mirrors the committed records, \
                each exactly once, and translates the offsets of groups. It keeps its position and the table of offsets in the \
                target's topic __martlet-mirror-NAME, and uses that name as its transactional id. It appends to no topic that \
                has other records, and mirrors no ACLs, quotas or schemas.
                """,
            examples: [
                Example("mirror until Ctrl-C", "martlet mirror run --from kafka.example:9092 'orders*'"),
                Example(
                    "mirror what there is, and end", "martlet mirror run --from kafka.example:9092 orders --until-end"),
                Example(
                    "go back to Apache Kafka", "martlet mirror run --from localhost:9092 '*' -b kafka.example:9092"),
            ], seeAlso: ["martlet mirror create", "martlet mirror promote", "martlet mirror verify"])
    }

    @Argument(
        isRequired: true, valueName: "PATTERN", help: "Topics of the source: names, or prefixes with * at their end.")
    var topics: [String]
    @Option(valueName: "NAME", help: "The mirror's name; the default is the source's host.")
    var name: String?
    @Flag(help: "End when all is mirrored that the source had at the start.")
    var untilEnd = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Source options") var source: SourceOptions
    @OptionGroup(title: "What is mirrored") var options: MirrorOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let mirror = try NewMirror(
            name, topics: topics, source, options, defaults: [.isAttended: "true", .state: "running"])
        try ClusterSession.run(connection) { session in
            let hasMirrors = try session.call(session.admin.mirrors.areSupported)
            if hasMirrors {
                let outcome = try session.runMirrorTool {
                    AttendedMirror(mirror, untilEnd: untilEnd, $0, completion: $1).start()
                }
                return try show(outcome, of: mirror, session)
            }
            let summary: MirrorExport.Summary = try session.runMirrorTool { tool, completion in
                let client = tool.connect(
                    to: source.addresses ?? [], security: source.settings.security, of: mirror.name)
                MirrorExport(mirror, from: client, untilEnd: untilEnd, tool, completion: completion).start()
            }
            try show(summary, of: mirror, session)
        }
    }

    private func show(_ outcome: AttendedMirror.Outcome, of mirror: NewMirror, _ session: ClusterSession) throws {
        switch outcome {
        case .stopped(let state):
            session.write(
                output.choose(
                    "\(mirror.name) is \(state)\n",
                    object: JSON(members: ["name": .string(mirror.name), "state": .string("\(state)")])))
            guard state == .promoted else { throw ExitCode.failure }
        case .paused(let mirrors, let reason):
            session.write(
                output.json
                    ? mirrors.jsonLines
                    : mirrors.map { $0.text(session.terminal.outputStyle, hint: session.hint) }.joined())
            session.terminal.writeError(
                "Run the same command again to mirror more; '\(session.hint("martlet mirror promote \(mirror.name) --now"))' lets the mirrored topics take records.\n"
            )
            switch reason {
            case .reachedEnd: break
            case .halted: throw ExitCode.failure
            case .interrupted: throw ExitCode.interrupted
            }
        }
    }

    private func show(_ summary: MirrorExport.Summary, of mirror: NewMirror, _ session: ClusterSession) throws {
        var table = TextTable(["partition", "source offset", "target offset"], indentation: 2)
        for exported in summary.exports {
            table.append(["\(exported.name)", "\(exported.sourceOffset)", "\(exported.targetOffset)"])
        }
        let head = [
            session.terminal.outputStyle.bold(mirror.name), "from \(mirror.settings.source)",
            "\(byteCountText(summary.bytes)) mirrored", counted(summary.groupCount, "group"),
        ]
        session.write(
            output.choose(
                head.joined(separator: "  ") + "\n" + (table.isEmpty ? "" : table.fitted), object: summary.json))
        session.terminal.writeError(
            "Run the same command again to mirror more, as long as nothing else is written to the mirrored topics.\n")
        if summary.isInterrupted { throw ExitCode.interrupted }
    }
}
