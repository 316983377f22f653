import MartletArgumentParsing

/// Why a command does not do what was asked. `ClusterSession.run` prints it, and ends the command with its status.
package struct CommandFailure: Error {
    let reason: String
    /// What the user can do, in lines of its own.
    let advice: String?
    let status: ExitCode

    package init(_ reason: String, advice: String? = nil, status: ExitCode = .failure) {
        self.reason = reason
        self.advice = advice
        self.status = status
    }
}

/// What a wait of a `ClusterSession` throws after a signal. A command may catch it to say how far it has come.
package struct Interruption: Error {}

extension ExitCode {
    package func throwUnlessSuccess() throws(ExitCode) {
        if self != .success { throw self }
    }
}
