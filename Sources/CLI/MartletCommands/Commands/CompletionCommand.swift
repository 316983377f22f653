import MartletAdminCore
import MartletArgumentParsing

struct CompletionCommand: SelfDescribingCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "completion", abstract: "Print the script with which a shell completes these commands",
            discussion: "'make install' and the Debian package install these scripts already.",
            examples: [
                Example("for this bash, or permanently in ~/.bashrc", "source <(martlet completion bash)"),
                Example("for zsh, in a directory of $fpath", "martlet completion zsh > ~/.zsh/completions/_martlet"),
                Example("for fish", "martlet completion fish > ~/.config/fish/completions/martlet.fish"),
            ], seeAlso: ["martlet manual"])
    }

    @Argument(valueName: "SHELL", help: "The shell that uses the script.")
    var shell: Completion.Shell

    func text(of program: CommandDeclaration) -> String { Completion(program, shell: shell).script }
}
