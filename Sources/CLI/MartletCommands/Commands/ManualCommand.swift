import MartletArgumentParsing

struct ManualCommand: SelfDescribingCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "manual", abstract: "Print the manual page, in the format of man",
            examples: [
                Example("read the manual page without installing it", "martlet manual | man -l -"),
                Example("install the manual page", "martlet manual > /usr/local/share/man/man1/martlet.1"),
            ], seeAlso: ["martlet completion"])
    }

    func text(of program: CommandDeclaration) -> String { ManualPage(program).rendered }
}
