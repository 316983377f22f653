/// Why a broker did not start, or cannot go on.
public struct StartupError: Error, Sendable, CustomStringConvertible {
    public enum Kind: Sendable {
        /// The configuration cannot be used.
        case configuration
        /// A directory, a port or the like cannot be used.
        case environment
        /// Another process is the broker with this id, or the cluster has lost metadata that this one has. Another
        /// start does not help.
        case identity
        /// The start was interrupted.
        case interrupted
    }

    public let kind: Kind
    public let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
