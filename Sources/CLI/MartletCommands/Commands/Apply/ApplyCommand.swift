import MartletArgumentParsing
import MartletCommandSession
import MartletDeclarations

struct ApplyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "apply",
            abstract: "Give a cluster the topics, schemas, users and settings that a file declares",
            discussion: """
                The file can also declare queues, ACLs and quotas. \
                It is YAML or JSON; docs/operate/APPLY.md has its format. The command prints a plan, lets the brokers \
                validate it, and carries it out. A second run changes nothing. Only what the file marks with \
                'state: absent' is deleted. That, a shorter retention, compaction, more partitions and unclean \
                elections each need --allow. If any change is not allowed, none is made.
                """,
            examples: [
                Example("show the plan, and change nothing", "martlet apply shop.yaml --dry-run"),
                Example("find out whether the cluster has drifted", "martlet apply shop.yaml --check"),
                Example("carry it out", "martlet apply shop.yaml"),
                Example("also if it adds partitions", "martlet apply shop.yaml --allow more-partitions"),
            ], seeAlso: ["martlet topic", "martlet user", "martlet acl", "martlet quota"])
    }

    @Argument(valueName: "FILE", kind: .file, help: "The declarations; - is standard input.")
    var file: String
    @Flag(help: "Print and validate the plan, and change nothing.")
    var dryRun = false
    @Flag(help: "Like --dry-run, but exit with status 3 if there is something to change.")
    var check = false
    @Option(valueName: "CHANGE", help: "Allow a kind of change that cannot be taken back.")
    var allow: [Risk]
    @Flag(help: "Remove the settings, grants and limits that the file no longer has.")
    var prune = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    private var mode: ApplyRun.Mode {
        if check { return .check }
        return dryRun ? .dryRun : .change
    }

    func run() throws {
        var input = try ApplyInput(path: file, mayRemove: prune || !allow.isEmpty)
        let registryClient = input.declarations.schemas.isEmpty ? nil : try registry.client(connection)
        let subjects = try registryClient?.readSubjects(of: input) ?? [:]
        try ClusterSession.run(connection) { session in
            let reader = ClusterStateReader(
                input: input, subjects: subjects, session: session, settings: connection.settings)
            let cluster = try reader.read(prunes: prune)
            input.findFormerOwners(in: cluster)
            let plan = Plan(for: input.declarations, in: cluster, prunes: prune)
            let application = ApplyRun(
                plan: plan, input: input, session: session, registry: registryClient, output: output)
            try application.run(allowing: Set(allow), mode: mode)
        }
    }
}

extension Risk: ExpressibleByArgument {}
