import MartletArgumentParsing

/// A command that prints a text about the program itself.
protocol SelfDescribingCommand: ParsableCommand {
    /// - Parameter program: the declaration of the program with all its commands.
    func text(of program: CommandDeclaration) -> String
}
