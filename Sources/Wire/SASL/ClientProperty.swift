/// The properties by which Kafka's clients are configured.
public enum ClientProperty {
    /// Whether the property with this key concerns TLS or the login.
    public static func isOfSecurity(_ key: String) -> Bool {
        key == "security.protocol" || key.hasPrefix("ssl.") || key.hasPrefix("sasl.")
    }

    /// Says why one of these keys cannot be meant; nil if all can. It would be ignored, so the client might use another
    /// cluster or no TLS.
    package static func objection(toKeys keys: some Sequence<String>) -> String? {
        let disguised = keys.filter { $0.contains { !$0.isASCII || "\"'".contains($0) } }
        return disguised.min().map { "the key \($0) has quotes or an invisible character: type it again" }
    }
}
