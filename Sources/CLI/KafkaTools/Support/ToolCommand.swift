import MartletArgumentParsing
import MartletKafkaToolSyntax

/// One call of a tool.
protocol ToolCommand {
    /// The beginning of the help.
    static var summary: String { get }
    static var options: [ToolOption] { get }
    /// Whether words that belong to no option mean something. Kafka's tools ignore them.
    static var takesOperands: Bool { get }
    /// The exit status after an invalid command line.
    static var usageStatus: ExitCode { get }

    /// Checks the command line and reads the files that it names. Nothing is sent to a broker yet.
    init(_ arguments: ToolArguments) throws
    /// - Throws: an `ExitCode`, to end with that status and no further message.
    func run() throws
}

extension ToolCommand {
    static var takesOperands: Bool { false }
    static var usageStatus: ExitCode { .failure }
}
