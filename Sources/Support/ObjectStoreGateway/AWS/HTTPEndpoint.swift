/// The base URL of a service, such as `https://s3.eu-west-1.amazonaws.com` or `http://localhost:8333/s3`.
struct HTTPEndpoint: Sendable, Equatable, CustomStringConvertible {
    let usesTLS: Bool
    /// The host and, unless it is the scheme's default, the port. Servers expect this form in a signature.
    var authority: String
    /// Empty, or a path that begins with a slash and does not end with one.
    var path: String

    /// Returns nil unless the text is an HTTP or HTTPS URL without a user, a query or a fragment.
    init?(_ text: String) {
        guard let scheme = ["http://", "https://"].first(where: text.hasPrefix) else { return nil }
        let rest = text.dropFirst(scheme.count)
        let isPlain = rest.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._~:[]/".contains($0)) }
        guard isPlain else { return nil }
        usesTLS = scheme == "https://"
        authority = String(rest.prefix { $0 != "/" }).lowercased()
        path = rest.dropFirst(authority.count).split(separator: "/").map { "/\($0)" }.joined()
        let defaultPort = usesTLS ? ":443" : ":80"
        if authority.hasSuffix(defaultPort) { authority.removeLast(defaultPort.count) }
        let port = authority.dropFirst(host.count)
        let isPortValid = port.isEmpty || (port.hasPrefix(":") && UInt16(port.dropFirst()) != nil)
        guard !host.isEmpty, isPortValid else { return nil }
    }

    /// The name or address, an IPv6 address in its brackets.
    var host: String {
        if authority.hasPrefix("["), let end = authority.firstIndex(of: "]") { return String(authority[...end]) }
        return String(authority.prefix { $0 != ":" })
    }

    /// The URL without its path.
    var origin: String { "\(usesTLS ? "https" : "http")://\(authority)" }

    var description: String { origin + path }
}
