/// The result of parsing a command line.
public enum ParsedCommandLine {
    /// Run this command. Its properties have the values from the command line.
    case run(any ParsableCommand)
    /// Print the help of this command.
    case help(CommandDeclaration)
    /// Print this version text.
    case version(String)
}
