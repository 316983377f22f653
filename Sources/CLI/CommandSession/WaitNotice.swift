/// Prints on the error stream what a command waits for, each time that changes.
package final class WaitNotice {
    private let terminal: Terminal
    private var shown: [String] = []

    package init(_ terminal: Terminal) { self.terminal = terminal }

    /// - Parameter progress: is cleared before a line is printed.
    package func show(_ reasons: [String], clearing progress: ProgressLine? = nil) {
        defer { shown = reasons }
        guard reasons != shown, !reasons.isEmpty else { return }
        progress?.clear()
        terminal.writeError("waiting: \(reasons.joined(separator: "; "))\n")
    }
}
