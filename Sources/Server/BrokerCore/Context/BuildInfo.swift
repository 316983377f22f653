/// The version and the commit that the program was built from.
public struct BuildInfo: Sendable {
    public let version: String
    /// Empty if unknown.
    public let commit: String

    public init(version: String, commit: String) {
        self.version = version
        self.commit = commit
    }

    /// For a broker that is embedded in another program.
    public static let unknown = BuildInfo(version: "unknown", commit: "")
}
