import Glibc

/// Runs programs of this machine, such as `systemctl`. They write their errors to this process's standard error.
enum SystemProgram {
    /// The folders in which systemd looks for the program of a unit.
    private static let folders = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"]

    static func path(of name: String) -> String? { folders.map { "\($0)/\(name)" }.first { access($0, X_OK) == 0 } }

    /// - Throws: unless the program ends with status 0.
    static func run(_ name: String, _ arguments: [String]) throws {
        guard try succeeds(name, arguments) else {
            throw SetupError("'\(name) \(arguments.joined(separator: " "))' has failed")
        }
    }

    static func succeeds(_ name: String, _ arguments: [String]) throws -> Bool {
        guard let path = path(of: name) else { throw SetupError("this machine has no program \(name)") }
        let words = ([name] + arguments).map { strdup($0) }
        defer { for word in words { free(word) } }
        var process: pid_t = 0
        let code = posix_spawn(&process, path, nil, nil, words + [nil], [nil])
        guard code == 0 else { throw SetupError("\(path) cannot be started: \(String(cString: strerror(code)))") }
        var status: Int32 = -1
        while waitpid(process, &status, 0) < 0, errno == EINTR {}
        return status == 0
    }
}
