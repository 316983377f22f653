/// The properties by which Kafka's clients are configured.
public enum ClientProperty {
    /// Whether the property with this key concerns TLS or the login.
    public static func isOfSecurity(_ key: String) -> Bool {
        key == "security.protocol" || key.hasPrefix("ssl.") || key.hasPrefix("sasl.")
    }
}
