import Foundation
import Glibc

/// Runs the built program as a process.
enum Program {
    struct Outcome {
        let status: Int32
        let output: String
        let errors: String
    }

    /// The path of the program. It is in the same directory as the test's executable.
    static let path: String = {
        var space = [CChar](repeating: 0, count: 4_096)
        let length = readlink("/proc/self/exe", &space, space.count)
        let executable = String(
            decoding: space.prefix(max(0, length)).map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        return executable[..<(executable.lastIndex(of: "/") ?? executable.startIndex)] + "/martlet"
    }()

    /// Runs the program until it ends.
    ///
    /// - Parameter file: receives the output, which the result then does not contain.
    static func run(_ arguments: [String], input: String = "", writingTo file: String? = nil) throws -> Outcome {
        let process = try start(arguments, writingTo: file)
        try process.input.write(contentsOf: Data(input.utf8))
        try process.input.close()
        return process.wait()
    }

    static func start(
        _ arguments: [String], writingTo file: String? = nil, environment: [String: String] = [:]
    ) throws -> Running {
        let process = Process()
        // Removes the variables that only the tests use, because the program would warn about it.
        process.environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("MARTLET_") }
            .merging(environment) { $1 }
        process.executableURL = URL(fileURLWithPath: path)
        process.arguments = arguments
        let (input, output) = (Pipe(), Pipe())
        let errors = try unnamedFile()
        process.standardInput = input
        process.standardOutput = output
        process.standardError = errors
        if let file {
            process.standardOutput = FileHandle(forWritingAtPath: file)
            try output.fileHandleForWriting.close()
        }
        try process.run()
        return Running(
            process: process, input: input.fileHandleForWriting, output: output.fileHandleForReading, errors: errors)
    }

    /// A pipe that nobody reads would block the program at a long report, such as one of a sanitizer.
    private static func unnamedFile() throws -> FileHandle {
        let url = FileManager.default.temporaryDirectory.appendingPathComponent("martlet-\(UUID()).errors")
        try Data().write(to: url)
        defer { unlink(url.path) }
        return try FileHandle(forUpdating: url)
    }

    struct Running {
        let process: Process
        let input: FileHandle
        let output: FileHandle
        let errors: FileHandle

        /// Reads the output until the program ends.
        func wait() -> Outcome {
            let written = output.readDataToEndOfFile()
            let complaints = awaitErrors()
            return Outcome(
                status: process.terminationStatus, output: String(decoding: written, as: UTF8.self), errors: complaints)
        }

        /// Waits until the program ends, and returns what it wrote to standard error.
        func awaitErrors() -> String {
            process.waitUntilExit()
            errors.seek(toFileOffset: 0)
            return String(decoding: errors.readDataToEndOfFile(), as: UTF8.self)
        }

        /// Waits for a line of output that contains `text`.
        func awaitOutput(_ text: String) -> Bool {
            var seen = ""
            while !seen.contains(text) {
                let piece = output.availableData
                if piece.isEmpty { return false }
                seen += String(decoding: piece, as: UTF8.self)
            }
            return true
        }
    }
}
