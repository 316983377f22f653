import MartletSASL

/// The value of `bootstrap.servers`: addresses with commas between them, each perhaps with a security protocol before it, as
/// in `PLAINTEXT://kafka:9092`.
///
/// As in Kafka's clients, the settings choose the protocol and the address does not. Unlike Java's client, this one never
/// connects with less security than an address names.
public struct BootstrapList: Sendable, Equatable, CustomStringConvertible {
    /// Why a list cannot be used. The description continues a sentence that begins with the name of the setting.
    public struct Invalid: Error, Equatable, CustomStringConvertible {
        public let description: String
    }

    /// Without repetitions.
    public private(set) var addresses: [BrokerAddress] = []
    /// The protocol that addresses name; plain text if none does.
    private var securityProtocol = SecurityProtocol.plaintext

    public init(addresses: [BrokerAddress]) { self.addresses = addresses }

    /// Checks only the form of a list. Before connecting, use `init(_:security:)`.
    ///
    /// - Throws: if the list is empty, an address is malformed, or the protocols are unknown or differ.
    public init(_ text: String) throws(Invalid) {
        let malformed = Invalid(description: "must be HOST:PORT, or several separated by commas")
        var named: Set<SecurityProtocol> = []
        for entry in text.split(separator: ",") {
            var rest = entry.drop { $0 == " " }
            while rest.last == " " { rest.removeLast() }
            if let separator = rest.firstRange(of: "://") {
                guard let known = SecurityProtocol(rawValue: rest[..<separator.lowerBound].uppercased()) else {
                    throw Invalid(
                        description:
                            "must be HOST:PORT, perhaps after PLAINTEXT://, SSL://, SASL_PLAINTEXT:// or SASL_SSL://")
                }
                named.insert(known)
                rest = rest[separator.upperBound...]
            }
            guard let address = BrokerAddress(String(rest)) else { throw malformed }
            if !addresses.contains(address) { addresses.append(address) }
        }
        guard !addresses.isEmpty else { throw malformed }
        guard named.count <= 1 else { throw Invalid(description: "must not name different protocols") }
        securityProtocol = named.first ?? .plaintext
    }

    /// Reads a list for connections with this security.
    ///
    /// - Throws: as `init(_:)`, and if the addresses name TLS or a login that `security` lacks.
    public init(_ text: String, security: LinkSecurity) throws(Invalid) {
        try self.init(text)
        let lacksTLS = securityProtocol.usesTLS && security.tls == nil
        let lacksLogin = securityProtocol.usesSASL && security.login == nil
        guard lacksTLS || lacksLogin else { return }
        let name = securityProtocol.rawValue
        throw Invalid(description: "names \(name)://, which needs security.protocol=\(name) in the client's settings")
    }

    /// A text from which `init(_:)` makes the same list.
    public var description: String {
        let prefix = securityProtocol == .plaintext ? "" : "\(securityProtocol.rawValue)://"
        return addresses.map { "\(prefix)\($0)" }.joined(separator: ",")
    }
}
