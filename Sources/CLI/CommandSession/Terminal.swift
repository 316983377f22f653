import Glibc
import MartletArgumentParsing
import MartletPlainText
import MartletRuntime

/// The standard streams of the process, with the styles for text on them.
///
/// Records and names come from other clients. So on a terminal, control characters are escaped here, whoever writes
/// them. Only those of `Style` and of `lineEraser` pass. A pipe or a file gets the exact bytes.
package struct Terminal {
    /// Empties the line in which the cursor stands.
    package static let lineEraser = "\(Style.controlMark)\r\(Style.escape)[K"

    package let outputStyle: Style
    package let errorStyle: Style
    package let isOutputInteractive: Bool
    package let isErrorInteractive: Bool
    /// Whether a line on standard error can be overwritten, so that progress can be shown there.
    package let showsProgress: Bool
    package let isInputInteractive: Bool

    package static func current() -> Terminal {
        var environment: [String: String] = [:]
        for name in ["NO_COLOR", "TERM", "COLUMNS"] {
            if let value = getenv(name) { environment[name] = String(cString: value) }
        }
        let width = size?.columns ?? environment["COLUMNS"].flatMap(Int.init) ?? 80
        return Terminal(
            outputStyle: Style(isTerminal: isatty(1) == 1, environment: environment, width: width),
            errorStyle: Style(isTerminal: isatty(2) == 1, environment: environment, width: width),
            isOutputInteractive: isatty(1) == 1, isErrorInteractive: isatty(2) == 1,
            showsProgress: isatty(2) == 1 && environment["TERM"] != "dumb", isInputInteractive: isatty(0) == 1)
    }

    /// The present size of the terminal at standard output; nil if there is none.
    package static var size: (columns: Int, rows: Int)? {
        var size = winsize()
        guard ioctl(1, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return nil }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    /// Writes to standard output.
    package func write(_ text: String) throws(OutputError) { try write(Array(text.utf8)) }

    package func write(_ bytes: [UInt8]) throws(OutputError) {
        try writeAll(1, isOutputInteractive ? bytes.escapedForTerminal : bytes)
    }

    /// Writes sequences that control the terminal at standard output.
    func control(_ sequences: String) { try? writeAll(1, Array(sequences.utf8)) }

    /// Writes to standard output, and returns the exit status.
    package func show(_ text: String) -> ExitCode {
        do throws(OutputError) {
            try write(text)
        } catch .closed {
            return .success
        } catch {
            writeError("\(errorStyle.red("error")): \(error)\n")
            return .failure
        }
        return .success
    }

    /// Writes to standard error. Errors are ignored, because there is nowhere to report them.
    package func writeError(_ text: String) {
        let bytes = Array(text.utf8)
        try? writeAll(2, isErrorInteractive ? bytes.escapedForTerminal : bytes)
    }
}

extension TextTable {
    /// The text for standard output: it fits a terminal, and is complete in a pipe or a file.
    package var fitted: String { text(width: Terminal.size?.columns ?? .max) }
}

/// An error in writing to standard output.
package enum OutputError: Error, Equatable {
    /// The reader has closed the pipe. This does not count as a failure.
    case closed
    case failed(SystemError)
}

extension OutputError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .closed: "the reader of the output has closed it"
        case .failed(let error): "\(error)"
        }
    }
}

/// Writes all bytes. Blocks until the reader has taken them.
private func writeAll(_ descriptor: Int32, _ bytes: [UInt8]) throws(OutputError) {
    try bytes.withUnsafeBufferPointer { (bytes) throws(OutputError) in
        var rest = bytes[...]
        while !rest.isEmpty {
            let written = write(descriptor, UnsafeBufferPointer(rebasing: rest).baseAddress, rest.count)
            if written >= 0 {
                rest = rest.dropFirst(written)
            } else if errno == EAGAIN {
                var wanted = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                poll(&wanted, 1, -1)
            } else if errno != EINTR {
                let code = errno
                throw code == EPIPE ? OutputError.closed : .failed(SystemError("writing the output", code: code))
            }
        }
    }
}
