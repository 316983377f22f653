import CommandLine

/// For commands that delete something for good. They ask first on a terminal, and never in a script or a pipe.
struct ConfirmationOptions: ParsableArguments {
    @Flag(name: .long(short: "y"), help: "Do not ask on a terminal.")
    var yes = false

    /// To be called before the session begins, so that Ctrl-C still ends the command.
    ///
    /// - Parameter subject: what is deleted, as in "Delete the group billing?".
    /// - Throws: `ExitCode.failure` unless the answer is yes.
    func confirmDeletion(of subject: String, at cluster: String) throws {
        let terminal = Terminal.current()
        guard !yes, terminal.isInputInteractive, terminal.isErrorInteractive else { return }
        terminal.writeError("Delete \(subject.printable), at \(cluster)? This cannot be undone. [y/N] ")
        if ["y", "yes"].contains(readLine()?.trimmingSpace.lowercased()) { return }
        terminal.writeError("nothing is deleted\n")
        throw ExitCode.failure
    }
}

/// Names with their noun, all of them: "the topic a", "the topics a, b".
func listed(_ noun: String, _ names: [String]) -> String {
    "the \(noun)\(names.count == 1 ? "" : "s") \(names.joined(separator: ", "))"
}
