import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletDiagnostics
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct ImportCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "import", abstract: "Move in from Apache Kafka, with a check-list before the switch",
            discussion: """
                Prints what will be mirrored, how long that takes, and what has to be done by hand. Then it creates a mirror of all \
                topics, with their records at the same offsets, the offsets of groups, ACLs, quotas and schemas, and takes over \
                the brokers' settings that mean something here. The brokers stay in step with the source until 'martlet mirror \
                promote import'. Nothing is changed at the source. Run it again to see what is still to do.
                """,
            examples: [
                Example("only the check-list", "martlet import --from kafka:9092 --dry-run"),
                Example("begin to mirror", "martlet import --from kafka:9092"),
                Example(
                    "from a secured cluster, at 50 MiB a second",
                    "martlet import --from kafka:9093 --from-config kafka.properties --throttle 50M"),
            ], seeAlso: ["martlet mirror status", "martlet mirror promote"])
    }

    @Flag(help: "Print the check-list, and change nothing.")
    var dryRun = false
    @Flag(help: "Begin although the check-list has errors.")
    var force = false
    @Option(valueName: "NAME", help: "The mirror's name.")
    var name = "import"
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Source options") var source: SourceOptions
    @OptionGroup(title: "What is mirrored; here --acls all and --follow-deletions are the default") var options:
        MirrorOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let mirror = try NewMirror(
            name, topics: ["*", "__*"], source, options,
            defaults: [.rules: MirrorSettings.Rules.all.rawValue, .followsDeletions: "true"])
        try ClusterSession.runOnMirrors(connection) { session in
            let facts = try examine(mirror, session)
            try go(on: facts, session)
        }
    }

    private func examine(_ mirror: NewMirror, _ session: ClusterSession) throws -> ImportFacts {
        do {
            return try ImportExamination(
                mirror, from: source.addresses ?? [], security: source.settings.security, session
            ).run()
        } catch let error as ImportExamination.UnreachableSource {
            throw CommandFailure(
                "the source \(mirror.settings.source): \(error.cause)".onOneLine,
                advice: "--from names a broker of the source; --from-config FILE has TLS and the login for it.")
        }
    }

    private func go(on facts: ImportFacts, _ session: ClusterSession) throws {
        let address = facts.mirror.settings.source
        guard facts.source.metadata.clusterId != facts.target.metadata.clusterId else {
            throw CommandFailure(
                "\(address) is this cluster itself".onOneLine, advice: "--bootstrap names the cluster to move into.")
        }
        if let known = facts.status?[.source], known != address {
            throw CommandFailure("the mirror \(name) fetches from \(known)".onOneLine, advice: "Choose another --name.")
        }
        let list = CheckList(facts, hint: session.hint)
        let isClear = list.diagnosis.isHealthy(isStrict: false)
        session.write(
            output.choose(list.diagnosis.text(session.terminal.outputStyle) + "\n", object: list.diagnosis.json))
        if dryRun {
            if !output.json { session.write("Nothing was changed. \(outlook(on: facts, isClear: isClear))\n") }
            guard isClear else { throw ExitCode.failure }
            return
        }
        if let status = facts.status {
            if !output.json {
                session.write(
                    "The import exists; '\(session.hint("martlet mirror alter \(name)"))' changes its options.\n")
            }
            let changes = status.mirrorState == .promoted ? [] : list.transfer.changes
            try set(changes, session)
            return show(status, session)
        }
        guard isClear || force else {
            throw CommandFailure("the import has not begun", advice: "Fix the errors above, or add --force.")
        }
        let status = try session.runMirrorTool { $0.create(facts.mirror, completion: $1) }
        try set(list.transfer.changes, session)
        show(status, session)
    }

    /// What the same command would do without `--dry-run`.
    private func outlook(on facts: ImportFacts, isClear: Bool) -> String {
        if facts.status != nil { return "The import exists." }
        if isClear || force { return "Without --dry-run the import begins." }
        return "Fix the errors above before the import."
    }

    /// One by one, because a broker that refuses one setting of a request refuses all.
    private func set(_ changes: [(owner: SettingsOwner, setting: SettingOverride)], _ session: ClusterSession) throws {
        for (owner, setting) in changes {
            do {
                try session.call { session.admin.settings.alter(of: owner, [setting], completion: $0) }
                session.write(setting.report(for: owner, output))
            } catch let error as ClientError {
                session.write(
                    output.choose(
                        "\(setting.name) is not set: \(error)".onOneLine + "\n", result: "failed",
                        ["name": .string(setting.name), "error": .string("\(error)")]))
            }
        }
    }

    private func show(_ status: MirrorStatus, _ session: ClusterSession) {
        if output.json {
            session.write(status.jsonLine)
            return
        }
        let state = [
            "mirror \(name): \(status.mirrorState)", counted(status.topics.count, "topic"),
            counted(status.groups, "group"),
            counted(status.schemas, "schema"),
        ]
        guard status.mirrorState != .promoted else {
            session.write("mirror \(name): promoted. The switch is done, and nothing is mirrored any more.\n")
            return
        }
        let isKnown = status.rows.allSatisfy { $0.partition.lag != nil }
        let lag = isKnown ? ["\(counted(status.lag, "offset")) behind"] : []
        let notes = [status.problem].compactMap { $0 } + status.remarks + status.contextLines
        let sourceLogin = source.fromConfig.map { " --from-config \($0.shellWord)" } ?? ""
        session.write(
            """
            \((state + lag).joined(separator: ", "))
            \(notes.map { "  \($0.onOneLine)\n" }.joined())
            Next:
              1. Do what the list above says.
              2. See how far the mirror is:  \(session.hint("martlet mirror status"))
              3. Compare all records, if you like:  \(session.hint("martlet mirror verify \(name)\(sourceLogin)"))
              4. Stop the clients at the source, and switch:  \(session.hint("martlet mirror promote \(name)"))
              5. Start the clients with this cluster's address.

            """)
    }
}

extension ClusterSession: BlockingSession {}
