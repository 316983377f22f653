import MartletArgumentParsing
import MartletPlainText
import MartletRuntime

/// Shows the progress of long work on a terminal, in one line that is overwritten.
///
/// Not to be used if the output goes to a terminal, too: the line would appear in the middle of it.
@usableFromInline
package final class ProgressLine {
    private let session: ClusterSession
    private let verb: String
    private let startedAt: MonotonicTime
    private var shownAt: MonotonicTime
    private var isShown = false
    @usableFromInline let isEnabled: Bool

    /// - Parameters:
    ///   - verb: what happens to the counted records: `written` or `read`.
    ///   - isEnabled: false to show nothing.
    package init(session: ClusterSession, verb: String, isEnabled: Bool = true) {
        self.session = session
        self.verb = verb
        self.isEnabled = isEnabled && session.terminal.showsProgress
        startedAt = session.eventLoop.now
        shownAt = startedAt
    }

    /// Updates the count. It is shown at most once per second, and not in the first second.
    @inlinable
    package func count(_ count: Int) { if isEnabled { update(count) } }

    @usableFromInline
    func update(_ count: Int) {
        guard session.eventLoop.now - shownAt >= .seconds(1) else { return }
        shownAt = session.eventLoop.now
        let seconds = Double((shownAt - startedAt).nanoseconds) / 1e9
        let rate = Int(Double(count) / max(seconds, 0.001))
        show("\(counted(count, "record")) \(verb), \(grouped(rate)) per second")
    }

    /// Shows another text at once.
    package func show(_ text: String) {
        guard isEnabled else { return }
        isShown = true
        session.terminal.writeError(Terminal.lineEraser + session.terminal.errorStyle.dim(text))
    }

    /// Removes the line. To be called before anything else is printed.
    package func clear() {
        if isShown { session.terminal.writeError(Terminal.lineEraser) }
        isShown = false
    }
}
