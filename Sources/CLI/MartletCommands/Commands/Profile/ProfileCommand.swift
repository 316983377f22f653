import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletTextFormats

struct ProfileCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "profile", abstract: "Give clusters names, and choose the one that commands use",
            discussion: """
                A profile has the address of a cluster and the file with its client settings. Commands use the current \
                profile unless they are given --profile, --bootstrap, --command-config or MARTLET_BOOTSTRAP. The \
                profiles are in ~/.config/martlet/profiles.toml.
                """,
            examples: [Example("work with another cluster", "martlet profile use production")],
            subcommands: [
                ProfileListCommand.self, ProfileCreateCommand.self, ProfileUseCommand.self, ProfileDeleteCommand.self,
            ])
    }
}

struct ProfileListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "Show the profiles",
            examples: [Example("the current one has a star", "martlet profile list")])
    }
    @OptionGroup var output: OutputOptions

    func run() throws {
        let profiles = try Profiles()
        let terminal = Terminal.current()
        if output.json {
            let objects = profiles.all.map {
                JSON(members: [
                    "profile": .string($0.name), "current": .bool($0.name == profiles.current),
                    "bootstrap": .nullable($0.bootstrap), "commandConfig": .nullable($0.commandConfig),
                ])
            }
            throw terminal.show(objects.map { "\($0)\n" }.joined())
        }
        var table = TextTable([" ", "profile", "bootstrap", "command-config"], overflow: .wrap)
        for profile in profiles.all {
            let mark = profile.name == profiles.current ? "*" : " "
            table.append([mark, profile.name, profile.bootstrap ?? "-", profile.commandConfig ?? "-"])
        }
        if table.isEmpty { return terminal.writeError("there is no profile; 'martlet profile create' makes one\n") }
        try terminal.write(table.fitted)
    }
}

struct ProfileCreateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "create", abstract: "Create a profile",
            examples: [
                Example(
                    "a secured cluster",
                    "martlet profile create production -b kafka:9093 --command-config client.properties")
            ])
    }

    @Argument(help: "The name of the profile: letters, digits, - and _.")
    var name: String
    @Option(
        name: .customLong("bootstrap", short: "b", aliases: ["bootstrap-server"]), valueName: "HOST:PORT",
        help: "Brokers to connect to first, separated by commas.")
    var bootstrap: BootstrapServers?
    @Option(valueName: "FILE", kind: .file, help: "Kafka's client settings, for TLS and the login.")
    var commandConfig: String?
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard Profiles.isValid(name: name) else {
            throw ValidationError("the name of a profile consists of letters, digits, - and _")
        }
    }

    func run() throws {
        let settings = try commandConfig.map(ClientSettings.init)
        guard bootstrap != nil || settings?["bootstrap.servers"] != nil else {
            throw ValidationError("a profile needs --bootstrap, or a --command-config with bootstrap.servers")
        }
        try Profiles().save(
            adding: .init(
                name: name, bootstrap: bootstrap?.argumentText, commandConfig: commandConfig.map(absolutePath)))
        try Terminal.current().write(
            output.choose(
                "added the profile \(name); 'martlet profile use \(name)' makes it the current one\n", result: "added",
                ["profile": .string(name)]))
    }
}

struct ProfileUseCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "use", abstract: "Choose the current profile",
            examples: [
                Example("work with another cluster", "martlet profile use production"),
                Example("go back to localhost:9092", "martlet profile use --none"),
            ])
    }

    @Argument(help: "The name of the profile.")
    var name: String?
    @Flag(help: "Use no profile.")
    var none = false
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard none == (name == nil) else { throw ValidationError("give the name of a profile, or --none") }
    }

    func run() throws {
        try Profiles().save(using: name)
        try Terminal.current().write(
            output.choose(
                "commands use \(name.map { "the profile \($0)" } ?? "no profile") now\n", result: "set",
                ["profile": .nullable(name)]))
    }
}

struct ProfileDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete a profile",
            discussion: "The file with its client settings stays. The current profile cannot be deleted.",
            examples: [Example("forget a cluster", "martlet profile delete staging")])
    }

    @Argument(help: "The name of the profile.")
    var name: String
    @OptionGroup var output: OutputOptions

    func run() throws {
        try Profiles().save(deleting: name)
        try Terminal.current().write(
            output.choose("deleted the profile \(name)\n", result: "deleted", ["profile": .string(name)]))
    }
}
