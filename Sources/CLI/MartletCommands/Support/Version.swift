import CMartletProgramInfo
import MartletBrokerCore

/// The version of the program.
enum Version {
    static let number = String(cString: martlet_version())

    static var build: BuildInfo { BuildInfo(version: number, commit: String(cString: martlet_commit())) }

    /// The text that `martlet --version` prints.
    static var text: String {
        let commit = build.commit
        return commit.isEmpty ? "martlet \(number)" : "martlet \(number) (\(commit))"
    }
}
