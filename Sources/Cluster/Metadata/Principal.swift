public import MartletBytes

/// An identity to which rights are granted: a type and a name, as in Kafka.
public struct Principal: Hashable, Sendable, CustomStringConvertible {
    public let type: Name
    public let name: Name

    /// The principal of every connection that is not authenticated.
    public static let anonymous = Principal.user("ANONYMOUS")

    /// In a rule, stands for every principal.
    public static let everybody = Principal.user("*")

    public static func user(_ name: String) -> Principal { Principal(type: "User", name: Name(name)) }

    public init(type: Name, name: Name) {
        self.type = type
        self.name = name
    }

    /// Reads `TYPE:NAME`; nil without a colon.
    public init?(_ text: String) {
        let parts = text.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
            .map { Name(String(decoding: $0, as: UTF8.self)) }
        guard parts.count == 2 else { return nil }
        self.init(type: parts[0], name: parts[1])
    }

    public var description: String { "\(type.text):\(name.text)" }
}
