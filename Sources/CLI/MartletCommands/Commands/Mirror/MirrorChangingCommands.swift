import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct MirrorCreateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "create", abstract: "Have the brokers mirror topics of another cluster, from now on",
            discussion: """
                Topics that match later are mirrored too. A topic that this cluster has already is left alone, and naming \
                one exactly is an error. The brokers keep \
                what --from-config has for TLS and the login in the cluster's metadata.
                """,
            examples: [
                Example(
                    "topics whose names begin with orders", "martlet mirror create --from kafka.example:9092 'orders*'"),
                Example(
                    "all topics of a secured cluster, under other names",
                    "martlet mirror create --from paris:9093 --from-config paris.properties --prefix paris. '*'"),
            ], seeAlso: ["martlet mirror status", "martlet mirror run"])
    }

    @Argument(
        isRequired: true, valueName: "PATTERN", help: "Topics of the source: names, or prefixes with * at their end.")
    var topics: [String]
    @Option(valueName: "NAME", help: "The mirror's name; the default is the source's host.")
    var name: String?
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Source options") var source: SourceOptions
    @OptionGroup(title: "What is mirrored") var options: MirrorOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let mirror = try NewMirror(name, topics: topics, source, options)
        try ClusterSession.runOnMirrors(connection) { session in
            try refuseExistingTopics(of: mirror, session: session)
            try create(mirror, session: session)
        }
    }

    /// A pattern may match topics that are left alone, but a topic that is named has to be mirrored.
    private func refuseExistingTopics(of mirror: NewMirror, session: ClusterSession) throws {
        let selection = mirror.settings.topics
        let patterns = topics.flatMap { $0.split(separator: ",") }.map(String.init)
        let names = patterns.filter { !$0.hasSuffix("*") && selection.selects($0) }.map(selection.targetName)
        let cluster = try session.call { session.client.describeCluster(topics: names, completion: $0) }
        let existing = names.filter { cluster.topics[$0] != nil }
        guard !existing.isEmpty else { return }
        let described = try session.wait {
            session.admin.mirrors.send(
                MirrorCommand(.describe, mirror.name), doing: "describing a mirror", completion: $0)
        }
        // If the command is run twice, the mirror's name is the error to report.
        if case .success = described { return }
        throw CommandFailure(
            "no mirror was created: this cluster has \(listed("topic", existing)) already".onOneLine,
            advice: "A mirror never overwrites a topic. Delete it first, or add --prefix.")
    }

    private func create(_ mirror: NewMirror, session: ClusterSession) throws {
        let status = try session.runMirrorTool { $0.create(mirror, completion: $1) }
        let mirroredNames = status.topics.map(\.name)
        session.write(
            output.choose(
                "created mirror \(mirror.name): "
                    + (mirroredNames.isEmpty
                        ? "no topic is mirrored yet\n" : "mirroring \(named(mirroredNames))\n"),
                result: "created", of: status.json)
        )
        for remark in status.remarks + status.contextLines {
            session.terminal.writeError("note: \(remark.onOneLine)\n")
        }
        session.terminal.writeError("'\(session.hint("martlet mirror status"))' shows how far it is.\n")
    }
}

struct MirrorPauseCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "pause", abstract: "Pause a mirror; its topics can still be read",
            examples: [Example("pause a mirror", "martlet mirror pause kafka.example")],
            seeAlso: ["martlet mirror resume"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws { try MirrorCommand(name, becomes: .paused).run(connection, output, result: "paused") }
}

struct MirrorResumeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "resume", abstract: "Let a paused mirror go on where it was",
            examples: [Example("resume a mirror", "martlet mirror resume kafka.example")],
            seeAlso: ["martlet mirror pause"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try MirrorCommand(resuming: name).run(connection, output, result: "resumed")
    }
}

struct MirrorAlterCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "alter", abstract: "Change what a mirror fetches, how fast, or how it reaches its source",
            discussion:
                "What is not given stays as it is. A topic that no longer matches is still mirrored, until it is promoted.",
            examples: [
                Example("slow it down", "martlet mirror alter kafka.example --throttle 10M"),
                Example("give it a new password", "martlet mirror alter kafka.example --from-config source.properties"),
                Example("mirror further topics", "martlet mirror alter kafka.example 'orders*' 'payments*'"),
                Example("lift the limit", "martlet mirror alter kafka.example --unset bytes.per.second"),
            ], seeAlso: ["martlet mirror status"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @Argument(isRequired: false, valueName: "PATTERN", help: "All topics that it is to mirror.")
    var topics: [String]
    @Option(valueName: "KEY", help: "Remove a setting that 'martlet mirror status --json' shows; can be repeated.")
    var unset: [String] = []
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Source options") var source: SourceOptions
    @OptionGroup(title: "What is mirrored") var options: MirrorOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        var settings = try source.mirrorSettings().merging(options.mirrorSettings) { $1 }
        if !topics.isEmpty { settings[MirrorSettings.Key.topics.rawValue] = topics.joined(separator: ",") }
        for key in unset { settings.updateValue(nil, forKey: key) }
        guard !settings.isEmpty else { throw ValidationError("say what is to change") }
        try MirrorCommand(.alter, name, settings: settings).run(connection, output, result: "changed")
    }
}

struct MirrorRecopyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "recopy", abstract: "Delete mirrored topics, so that the mirror makes them anew",
            discussion: """
                Use it for a mirrored topic that has halted because the source has other records now, or that lacks records of the \
                source. Records that only the mirrored topic had are lost. A topic that the mirror no longer selects, or that the \
                source no longer has, is only deleted.
                """,
            examples: [Example("mirror a topic anew", "martlet mirror recopy kafka.example orders")],
            seeAlso: ["martlet mirror status"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @Argument(isRequired: true, valueName: "TOPIC", help: "The mirrored topics, by their names in this cluster.")
    var topics: [String]
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.confirmDeletion(
            of: "all that was mirrored into \(listed("topic", topics))", at: connection.bootstrap.argumentText)
        try ClusterSession.runOnMirrors(connection) { session in
            try session.send(MirrorCommand(.recopy, name, topics: topics))
            // The round creates the topics again, so that the next command finds them.
            _ = try session.runMirrorTool { $0.synchronize(mirror: name, completion: $1) }
            let line = "deleted \(named(topics)), to be mirrored anew\n"
            session.write(output.choose(line, result: "recopying", ["name": .string(name)]))
        }
    }
}

struct MirrorDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete a mirror whose topics are promoted; the topics stay",
            examples: [Example("delete a mirror", "martlet mirror delete kafka.example")],
            seeAlso: ["martlet mirror promote"])
    }

    @Argument(valueName: "MIRROR", help: "The mirror.")
    var name: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws { try MirrorCommand(.delete, name).run(connection, output, result: "deleted") }
}

extension MirrorCommand {
    fileprivate func run(
        _ connection: ClusterOptions, _ output: OutputOptions, result: String
    ) throws {
        try ClusterSession.runOnMirrors(connection) { session in
            try session.send(self)
            session.write(output.choose("\(result) \(name)\n", result: result, ["name": .string(name)]))
        }
    }
}
