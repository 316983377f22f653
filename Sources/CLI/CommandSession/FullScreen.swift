import Glibc
import MartletArgumentParsing
import MartletRuntime

/// The terminal's alternate screen, with keys that arrive at once and without an echo.
package final class FullScreen {
    /// Besides those of `ClusterSession`, the signals that would leave the terminal in this state.
    private static let signals = [SIGHUP, SIGQUIT, SIGTSTP, SIGUSR1, SIGUSR2, SIGALRM]

    private let terminal = Terminal.current()
    /// What `leave` restores; nil while the normal screen is shown.
    private var saved: termios?
    private var frame = ""

    package static var isAvailable: Bool {
        isatty(0) == 1 && isatty(1) == 1 && getenv("TERM").map { String(cString: $0) } != "dumb"
    }

    /// Runs a session, and restores the terminal however that ends.
    package static func run(_ options: ClusterOptions, _ body: (ClusterSession, FullScreen) throws -> Void) throws {
        let screen = FullScreen()
        defer { screen.leave() }
        ProcessSetup.block(signals)
        try ClusterSession.run(options) { session in
            session.beforeError = screen.leave
            try session.eventLoop.onSignal(signals) { $0 == SIGTSTP ? screen.suspend() : session.interrupt() }
            try body(session, screen)
        }
    }

    /// Replaces what the screen shows. The first call switches to it.
    package func show(_ lines: [String]) {
        frame = lines.map { Terminal.lineEraser + $0 }.joined(separator: "\n")
        draw()
    }

    /// What was typed since the last call. It does not wait.
    package func readKeys() -> String {
        guard saved != nil else { return "" }
        var bytes = [UInt8](repeating: 0, count: 64)
        let count = read(0, &bytes, bytes.count)
        return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
    }

    private func draw() {
        if saved == nil { enter() }
        terminal.control("\u{1B}[H")
        try? terminal.write(frame)
    }

    private func enter() {
        var modes = termios()
        guard tcgetattr(0, &modes) == 0 else { return }
        saved = modes
        modes.c_lflag &= ~tcflag_t(ICANON | ECHO)
        withUnsafeMutableBytes(of: &modes.c_cc) {
            $0[Int(VMIN)] = 0
            $0[Int(VTIME)] = 0
        }
        tcsetattr(0, TCSANOW, &modes)
        // The alternate screen, no cursor, no wrapping of lines.
        terminal.control("\u{1B}[?1049h\u{1B}[?25l\u{1B}[?7l")
    }

    private func leave() {
        guard var modes = saved.take() else { return }
        terminal.control("\u{1B}[?7h\u{1B}[?25h\u{1B}[?1049l")
        tcsetattr(0, TCSANOW, &modes)
    }

    private func suspend() {
        leave()
        raise(SIGSTOP)
        if !frame.isEmpty { draw() }
    }
}
