import Glibc
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText

/// For commands that do something that cannot be undone. They ask first on a terminal.
struct ConfirmationOptions: ParsableArguments {
    @Flag(name: .long(short: "y"), help: "Do not ask for confirmation.")
    var yes = false

    /// To be called before the session begins, so that Ctrl-C still ends the command.
    ///
    /// - Parameter subject: what is deleted, as in "Delete the group billing?".
    /// - Throws: `ExitCode.failure` unless the response is yes.
    func confirmDeletion(of subject: String, at cluster: String) throws {
        try confirm(
            "Delete \(subject.onOneLine), at \(cluster)? This cannot be undone.", declined: "nothing is deleted")
    }

    /// Asks only on a terminal.
    ///
    /// - Throws: `ExitCode.failure` unless the response is yes.
    func confirm(_ question: String, declined: String) throws {
        let terminal = Terminal.current()
        guard !yes, terminal.isInputInteractive, terminal.isErrorInteractive else { return }
        try ask(question, declined: declined, on: terminal)
    }

    /// Like `confirmDeletion`, for what a script too must not do by accident: without a terminal it needs `--yes`.
    func requireConfirmation(warning: String, action: String = "Delete it", declined: String = "nothing is deleted")
        throws
    {
        let terminal = Terminal.current()
        guard !yes else { return }
        guard terminal.isInputInteractive else {
            throw ValidationError("\(warning). Add --yes to \(action.lowercased())")
        }
        try ask("\(warning). \(action)?", declined: declined, on: terminal)
    }

    private func ask(_ question: String, declined: String, on terminal: Terminal) throws {
        // An earlier session has blocked the signals, and Ctrl-C has to end the question.
        var noSignals = sigset_t()
        var blocked = sigset_t()
        sigemptyset(&noSignals)
        pthread_sigmask(SIG_SETMASK, &noSignals, &blocked)
        defer { pthread_sigmask(SIG_SETMASK, &blocked, nil) }
        terminal.writeError("\(question) [y/N] ")
        if ["y", "yes"].contains(readLine()?.trimmingSpace.lowercased()) { return }
        terminal.writeError("\(declined)\n")
        throw ExitCode.failure
    }
}

/// Names with their noun, all of them: "the topic a", "the topics a, b".
func listed(_ noun: String, _ names: [String]) -> String {
    "the \(noun)\(names.count == 1 ? "" : "s") \(names.joined(separator: ", "))"
}
