import Foundation

/// Another process of this program, whose standard output this one reads.
struct ChildProcess {
    let process = Process()
    private let output = Pipe()

    /// Starts the process.
    init(arguments: [String]) throws {
        process.executableURL = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        process.arguments = arguments
        process.environment = ProcessInfo.processInfo.environment.merging(["SWIFT_BACKTRACE": "enable=no"]) { $1 }
        process.standardOutput = output
        try process.run()
    }

    func readUntilExit() throws -> String {
        let bytes = try output.fileHandleForReading.readToEnd() ?? Data()
        process.waitUntilExit()
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Waits until one of the children has printed something or has ended, and returns its index.
    static func waitForOutput(ofAny children: [ChildProcess]) -> Int {
        var pipes = children.map {
            pollfd(fd: $0.output.fileHandleForReading.fileDescriptor, events: Int16(POLLIN), revents: 0)
        }
        while true {
            poll(&pipes, nfds_t(children.count), -1)
            if let index = pipes.firstIndex(where: { $0.revents != 0 }) { return index }
        }
    }

    /// Ends this process when the parent is gone, even by kill -9: `poll` reports a pipe that has lost its reader.
    static func exitWithParent() {
        Thread.detachNewThread {
            var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
            while output.revents == 0 { poll(&output, 1, -1) }
            _exit(1)
        }
    }
}
