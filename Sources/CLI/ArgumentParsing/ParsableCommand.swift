/// A group of options, flags and arguments that the parser can fill: a struct whose properties carry `@Option`,
/// `@Flag`, `@Argument` or `@OptionGroup`.
public protocol ParsableArguments {
    /// An instance with every default in place.
    init()
    /// Checks the values after parsing. A thrown `ValidationError` is shown with the usage, and the process ends with
    /// status 2.
    mutating func validate() throws
}

extension ParsableArguments {
    /// - Throws: Never in this default implementation.
    public mutating func validate() throws {}
}

/// A command, or a group of commands when its configuration names subcommands.
public protocol ParsableCommand: ParsableArguments, SendableMetatype {
    static var configuration: CommandConfiguration { get }
    /// Does the command's work. Throw an `ExitCode` to end the process with that status and no further message.
    mutating func run() throws
}

extension ParsableCommand {
    /// Never called for a group of commands, because the parser requires one of its subcommands.
    ///
    /// - Throws: Never in this default implementation.
    public mutating func run() throws {
        preconditionFailure("\(Self.configuration.commandName) has neither subcommands nor a run() of its own")
    }
}

/// The name of a command, and the texts of its help.
public struct CommandConfiguration: Sendable {
    /// The word typed on the command line.
    public var commandName: String
    /// One line, without a full stop, for lists of commands and the top of the help.
    public var abstract: String
    /// Further paragraphs, shown only in this command's own help.
    public var discussion: String
    public var examples: [Example]
    public var subcommands: [any ParsableCommand.Type]
    /// The one of `subcommands` that runs if none is named.
    public var defaultSubcommand: (any ParsableCommand.Type)?
    /// Other forms of the command, which have parameters of their own, by the option that selects each, such as `--topic`.
    public var variants: [String: any ParsableCommand.Type]
    /// Related commands, as they are typed: `martlet consume`.
    public var seeAlso: [String]
    /// The text that `--version` prints. If empty, `--version` is an unknown option.
    public var version: String

    public init(
        commandName: String, abstract: String, discussion: String = "", examples: [Example] = [],
        subcommands: [any ParsableCommand.Type] = [], defaultSubcommand: (any ParsableCommand.Type)? = nil,
        variants: [String: any ParsableCommand.Type] = [:], seeAlso: [String] = [], version: String = ""
    ) {
        self.commandName = commandName
        self.abstract = abstract
        self.discussion = discussion
        self.examples = examples
        self.subcommands = subcommands
        self.defaultSubcommand = defaultSubcommand
        self.variants = variants
        self.seeAlso = seeAlso
        self.version = version
    }
}

/// An example for the help text: a command line, and what it does.
public struct Example: Sendable {
    public let summary: String
    public let commandLine: String

    public init(_ summary: String, _ commandLine: String) {
        self.summary = summary
        self.commandLine = commandLine
    }
}

/// The exit status of the process.
public struct ExitCode: Error, Equatable, Sendable {
    public let rawValue: Int32

    public init(_ rawValue: Int32) { self.rawValue = rawValue }

    public static let success = ExitCode(0)
    public static let failure = ExitCode(1)
    /// The command line or the configuration is wrong.
    public static let usage = ExitCode(2)
    /// An outcome that scripts have to tell from a failure, such as a key that is not found. The command's help names it.
    public static let distinctOutcome = ExitCode(3)
    /// The status that shells give to a process ended by SIGINT.
    public static let interrupted = ExitCode(130)
}
