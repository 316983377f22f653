import ArgumentParsing

/// Says on the error stream what a command waits for, each time that changes.
final class WaitNotice {
    private let terminal: Terminal
    private var told: [String] = []

    init(_ terminal: Terminal) { self.terminal = terminal }

    /// - Parameter progress: is cleared before a line is printed.
    func tell(_ reasons: [String], clearing progress: ProgressLine? = nil) {
        defer { told = reasons }
        guard reasons != told, !reasons.isEmpty else { return }
        progress?.clear()
        terminal.writeError("waiting: \(reasons.joined(separator: "; "))\n")
    }
}
