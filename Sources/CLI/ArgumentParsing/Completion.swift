/// A script with which a shell completes a program's commands, options and values.
public struct Completion {
    /// The shells that scripts can be made for.
    public enum Shell: String, CaseIterable, Sendable, ExpressibleByArgument {
        case bash, zsh, fish
    }

    /// The first argument with which a script asks the program for the values of a `ValueKind.dynamic`.
    public static let request = "__complete"

    private let root: CommandDeclaration
    private let shell: Shell

    public init(_ root: CommandDeclaration, shell: Shell) {
        self.root = root
        self.shell = shell
    }

    /// The script. It can be sourced, or installed where the shell looks for completions.
    public var script: String {
        switch shell {
        case .bash: BashCompletion(root: root).script
        case .zsh: ZshCompletion(root: root).script
        case .fish: FishCompletion(root: root).script
        }
    }
}
