import MartletSASL

/// The settings as one listener has them: `listener.name.LISTENER.MECHANISM.KEY` takes precedence over
/// `listener.name.LISTENER.KEY`, and that over `KEY`.
public struct ListenerSettings: Sendable {
    private let settings: BrokerSettings
    private let prefixes: [String]

    /// - Parameter mechanism: a SASL mechanism of the listener.
    public init(_ settings: BrokerSettings, listener: String, mechanism: String? = nil) {
        self.settings = settings
        let prefix = "listener.name.\(listener.lowercased())."
        prefixes = mechanism.map { ["\(prefix)\($0.lowercased()).", prefix] } ?? [prefix]
    }

    /// The name under which the key is set for this listener: with a prefix, or else the key itself. A prefix in
    /// capitals counts too, since to ignore it could leave a listener open.
    public func name(of key: String) -> String {
        prefixes.lazy.compactMap { prefix in settings.written.keys.filter { $0.lowercased() == prefix + key }.max() }
            .first ?? key
    }

    /// The value that applies to the listener.
    public subscript<Value>(setting: BrokerSetting<Value>) -> Value {
        guard let explicit = explicit(setting) else { return setting.defaultValue }
        return Value.converting(explicit.value)
    }

    /// The text and the origin of a setting; nil if it is set neither with a prefix nor without.
    public func explicit<Value>(_ setting: BrokerSetting<Value>) -> BrokerSettings.Setting? {
        settings.written[name(of: setting.name)]
    }

    /// Looks up a value as it is written in a file, for the readers of TLS and login settings that clients use too.
    public func text(of key: String) -> String? {
        settings.written[name(of: key)]?.text ?? BrokerKeys.key(key)?.defaultText
    }
}

extension BrokerSettings {
    /// Whether each client of a listener has to authenticate.
    public func authenticates(on listener: Listener) -> Bool {
        listener.securityProtocol.usesSASL
            || listener.securityProtocol == .tls
                && tlsLookup(for: listener)(BrokerSetting.sslClientAuth.name) == "required"
    }

    /// Looks up the `ssl.*` settings of a listener. With SASL, `ssl.client.auth` needs the listener's prefix (KIP-684).
    public func tlsLookup(for listener: Listener) -> (String) -> String? {
        let own = ListenerSettings(self, listener: listener.name)
        return { key in
            let isLeftOut =
                listener.securityProtocol == .saslTLS && own.name(of: key) == BrokerSetting.sslClientAuth.name
            return isLeftOut ? nil : own.text(of: key)
        }
    }
}

extension BrokerKeys {
    /// Whether the name has the prefix of a listener, and a key that has an effect with it.
    static func isServedForOneListener(_ name: String) -> Bool {
        guard listener(of: name) != nil, let key = definition(name), key.hasEffect else { return false }
        return ["ssl.", "sasl.", "martlet.ssl.", "martlet.sasl.", BrokerSetting.connectionsMaxReauthMs.name]
            .contains { key.name.hasPrefix($0) }
    }
}
