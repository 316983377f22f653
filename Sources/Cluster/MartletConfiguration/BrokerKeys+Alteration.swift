/// The rules for changing a broker's keys while the broker runs.
extension BrokerKeys {
    /// Groups of keys for the same setting, in different units or as a fallback. The key that takes precedence comes
    /// first.
    private static let equivalents = TopicKey.allCases.map { $0.brokerKeys.map(\.name) }.filter { $0.count > 1 }

    /// The key and all others for the same setting. The key that takes precedence comes first.
    static func alternatives(to name: String) -> [String] {
        if let base = listenerKey(name) { return [name, base] }
        return equivalents.first { $0.contains(name) } ?? [name]
    }

    /// The key that `listener.name.x.key` sets for one listener, or `listener.name.x.mechanism.key` for one of its SASL
    /// mechanisms; nil for any other name.
    private static func listenerKey(_ name: String) -> String? {
        guard let (_, rest) = splitListener(name) else { return nil }
        guard key(rest) == nil, let dot = rest.firstIndex(of: ".") else { return rest }
        let afterMechanism = String(rest[dot...].dropFirst())
        return key(afterMechanism) == nil ? rest : afterMechanism
    }

    /// The listener to which `listener.name.x.key` applies, in upper case; nil for any other name.
    static func listener(of name: String) -> String? { splitListener(name)?.listener.uppercased() }

    private static func splitListener(_ name: String) -> (listener: String, rest: String)? {
        let prefix = "listener.name."
        guard name.hasPrefix(prefix) else { return nil }
        let rest = name.dropFirst(prefix.count)
        guard let dot = rest.firstIndex(of: ".") else { return nil }
        return (String(rest[..<dot]), String(rest[dot...].dropFirst()))
    }

    /// The definition of a key, also with the prefix of a listener.
    package static func definition(_ name: String) -> ConfigurationKey? {
        key(name) ?? listenerKey(name).flatMap(key)
    }

    /// Whether the value of this name must not be shown. The value of an unknown name might be a secret.
    public static func isSensitive(_ name: String) -> Bool { definition(name)?.isSensitive ?? true }

    /// Whether the key can be altered at run time.
    static func isAlterable(_ name: String) -> Bool {
        guard let key = key(name) else { return false }
        return key.update != .readOnly
    }

    /// Whether the key is for certificates. Such keys can only be changed for one listener, with its prefix.
    static func isOfListeners(_ name: String) -> Bool {
        ["ssl.keystore.", "ssl.truststore.", "ssl.key."].contains { name.hasPrefix($0) }
    }

    /// The keys for numbers of threads. A single change may at most double or halve such a number.
    static let threadCounts = [
        "num.io.threads", "num.network.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir",
        "background.threads", "remote.log.reader.threads", "remote.log.manager.copier.thread.pool.size",
        "remote.log.manager.expiration.thread.pool.size", "remote.log.manager.follower.thread.pool.size",
        "log.cleaner.threads",
    ]
}
