import Glibc
import MartletConfiguration
import MartletPlainText
import MartletRuntime

/// The temporary data directory of `martlet server --ephemeral`.
///
/// A shell removes it when a pipe from this process is closed, so it is removed after `kill -9` too.
package final class EphemeralDirectory {
    private static let defaults = [
        BrokerSetting.listeners.name: "PLAINTEXT://127.0.0.1:0", BrokerSetting.httpListeners.name: "127.0.0.1:0",
        BrokerSetting.registryListeners.name: "127.0.0.1:0",
        BrokerSetting.groupInitialRebalanceDelayMs.name: "0", "log.flush.interval.messages": "\(Int64.max)",
        BrokerSetting.shards.name: "1",
    ]

    private let remover: (process: pid_t, input: Int32)

    /// Creates a directory in `TMPDIR`, and adds it to the input, with free ports.
    ///
    /// - Throws: `ConfigurationProblems` if the input has a place for data already; `SystemError` if there is no directory or shell.
    package static func create(for input: inout ConfigurationInput) throws -> EphemeralDirectory {
        let settings = try BrokerSettings(input)
        let problems = [BrokerSetting.logDirs.name, BrokerSetting.logDir.name, BrokerSetting.metadataStore.name]
            .compactMap { key in
                settings.written[key].map {
                    ConfigurationProblem(
                        key: key, origin: $0.origin,
                        message: "cannot be set with --ephemeral, which removes the broker's data")
                }
            }
        guard problems.isEmpty else { throw ConfigurationProblems(problems: problems) }
        let parent = absolutePath(
            input.environment["TMPDIR"].flatMap { $0.isEmpty || $0.contains(",") ? nil : $0 } ?? "/tmp")
        var template = Array("\(parent)/martlet-XXXXXX".utf8CString)
        guard
            let path = template.withUnsafeMutableBufferPointer({
                $0.baseAddress.flatMap { mkdtemp($0) }.map { String(cString: $0) }
            })
        else {
            throw SystemError("create a directory in \(parent)", code: errno)
        }
        for (key, value) in defaults.merging([BrokerSetting.logDirs.name: path], uniquingKeysWith: { $1 }) {
            input.defaults[key] = .init(value, .derivedDefault("--ephemeral"))
        }
        return EphemeralDirectory(remover: try startRemover(of: path))
    }

    private init(remover: (process: pid_t, input: Int32)) { self.remover = remover }

    /// Blocks until the directory is gone. Call it once.
    package func remove() {
        close(remover.input)
        waitpid(remover.process, nil, 0)
    }

    private static func startRemover(of path: String) throws(SystemError) -> (process: pid_t, input: Int32) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0, fcntl(ends[1], F_SETFD, FD_CLOEXEC) == 0 else {
            throw SystemError("create a pipe", code: errno)
        }
        let script = "trap '' HUP INT TERM; exec > /dev/null 2>&1; read _; command -p rm -rf -- \"$0\""
        let arguments = (["sh", "-c", script, path] as [String]).map { strdup($0) } + [nil]
        var actions = posix_spawn_file_actions_t()
        var attributes = posix_spawnattr_t()
        var process = pid_t()
        posix_spawn_file_actions_init(&actions)
        posix_spawnattr_init(&attributes)
        defer {
            posix_spawn_file_actions_destroy(&actions)
            posix_spawnattr_destroy(&attributes)
            for argument in arguments { free(argument) }
            close(ends[0])
        }
        posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO)
        // Test runners kill whole process groups.
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP))
        let code = posix_spawn(&process, "/bin/sh", &actions, &attributes, arguments, [nil])
        guard code == 0 else {
            rmdir(path)
            throw SystemError("start /bin/sh", code: code)
        }
        return (process, ends[1])
    }
}
