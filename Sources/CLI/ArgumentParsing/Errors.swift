/// An error in the command line: what is wrong, what to do, and the command whose help explains it.
public struct UsageError: Error {
    /// One sentence without a full stop.
    public let message: String
    /// What to do next; nil if there is no better advice than to read the help.
    public let hint: String?
    /// The command that the command line names.
    public let command: CommandDeclaration

    /// The text for standard error.
    public func rendered(style: Style) -> String {
        var text = "\(style.bold(command.fullName)): \(style.red(message))\n"
        if let hint { text += "\(hint)\n" }
        text += "usage: \(HelpText(command, style: style).usage)\n"
        text += "Try '\(command.fullName) --help' for more.\n"
        return text
    }
}

/// Thrown by `validate()` when parameters are valid by themselves, but not together.
public struct ValidationError: Error, Equatable, Sendable {
    public let message: String
    public let hint: String?

    public init(_ message: String, hint: String? = nil) {
        self.message = message
        self.hint = hint
    }
}
