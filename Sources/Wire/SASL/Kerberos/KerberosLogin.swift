/// Who logs in by Kerberos and with what, as the settings of a broker or of a client say.
public struct KerberosLogin: Hashable, Sendable {
    /// Where a ticket-granting ticket comes from. A name that is nil stands for the default of krb5.conf.
    public enum Source: Hashable, Sendable {
        case ticketCache(String?)
        case keytab(String?)
        /// The contents of a keytab, for a mirror.
        case keys([KerberosKey])
    }

    /// When a ticket is replaced.
    public struct Renewal: Hashable, Sendable {
        /// The fraction of a ticket's lifetime after which it is replaced.
        public var windowFactor = 0.8
        /// The largest random fraction that is added to `windowFactor`.
        public var jitter = 0.05
        /// The shortest time between two attempts, while the old ticket is valid.
        public var minimumIntervalMs: Int64 = 60_000
    }

    /// Martlet's own setting for `Source.keys`.
    private static let keysSetting = "sasl.kerberos.keys"
    private static let serviceNameSetting = "sasl.kerberos.service.name"
    /// librdkafka's settings.
    private static let principalSetting = "sasl.kerberos.principal"
    private static let keytabSetting = "sasl.kerberos.keytab"

    /// Nil for whoever has the ticket cache.
    public let principal: String?
    /// One or two, in the order in which they are tried.
    public let sources: [Source]
    /// The first component of the brokers' principals.
    public let serviceName: String
    public let renewal: Renewal

    /// Reads a JAAS entry for Java's `Krb5LoginModule`, or without one librdkafka's settings. No file is read.
    ///
    /// - Parameter setting: returns the value of a setting; nil if it is not set.
    /// - Throws: an error that names the setting or the option.
    public init(entry: JAASEntry?, setting: (String) -> String?) throws(SaslError) {
        func given(_ name: String) -> String? { setting(name).flatMap { $0.isEmpty ? nil : $0 } }
        if let entry {
            principal = entry.options["principal"]
            sources = try Self.sources(in: entry)
        } else {
            principal = given(Self.principalSetting)
            sources = [try Self.source(keys: given(Self.keysSetting), keytab: given(Self.keytabSetting))]
        }
        serviceName = try Self.serviceName(
            option: entry?.options["serviceName"], setting: given(Self.serviceNameSetting))
        renewal = try Self.renewal(given)
        if principal == nil, secret != nil {
            throw SaslError("a keytab needs \(entry == nil ? Self.principalSetting : "the option principal")")
        }
    }

    /// The source with long-term keys; nil if there is only a ticket cache.
    public var secret: Source? {
        sources.first { source in
            if case .ticketCache = source { false } else { true }
        }
    }

    /// Whether the login reads no keytab and no ticket cache of the machine on which it runs.
    public var isSelfContained: Bool {
        sources.allSatisfy { source in
            if case .keys = source { true } else { false }
        }
    }

    /// Changes a client's settings so that they describe this login with the given keys, and name no file.
    public func replaceFiles(in settings: inout [String: String], by keys: [KerberosKey]) {
        settings["sasl.jaas.config"] = nil
        settings[Self.keytabSetting] = nil
        settings[Self.principalSetting] = principal
        settings[Self.serviceNameSetting] = serviceName
        settings[Self.keysSetting] = KerberosKey.text(of: keys)
    }

    /// As in Java, the ticket cache comes first, and a file counts only together with its `use` option.
    private static func sources(in entry: JAASEntry) throws(SaslError) -> [Source] {
        guard entry.loginModule == JAASEntry.kerberosModule else {
            throw SaslError("GSSAPI needs the login module \(JAASEntry.kerberosModule) in sasl.jaas.config")
        }
        func isSet(_ option: String) -> Bool { entry.options[option]?.lowercased() == "true" }
        func file(_ option: String) -> String? { entry.options[option].map { String($0.trimmingPrefix("file:")) } }
        var sources: [Source] = []
        if isSet("useTicketCache") { sources.append(.ticketCache(file("ticketCache"))) }
        if isSet("useKeyTab") { sources.append(.keytab(file("keyTab"))) }
        guard !sources.isEmpty else { throw SaslError("Krb5LoginModule needs useKeyTab=true or useTicketCache=true") }
        return sources
    }

    private static func source(keys: String?, keytab: String?) throws(SaslError) -> Source {
        if let keytab { return .keytab(keytab) }
        guard let keys else { return .ticketCache(nil) }
        do throws(SaslError) {
            return .keys(try KerberosKey.list(keys))
        } catch {
            throw SaslError("\(keysSetting): \(error)")
        }
    }

    /// Java has no default, and librdkafka has this one.
    private static func serviceName(option: String?, setting: String?) throws(SaslError) -> String {
        if let option, let setting, option != setting {
            throw SaslError("the option serviceName is \(option), but \(serviceNameSetting) is \(setting)")
        }
        return option ?? setting ?? "kafka"
    }

    private static func renewal(_ setting: (String) -> String?) throws(SaslError) -> Renewal {
        func fraction(_ name: String) throws(SaslError) -> Double? {
            guard let text = setting(name) else { return nil }
            guard let value = Double(text), value >= 0, value <= 1 else {
                throw SaslError("\(name) must be a number from 0 to 1")
            }
            return value
        }
        var renewal = Renewal()
        if let factor = try fraction("sasl.kerberos.ticket.renew.window.factor") { renewal.windowFactor = factor }
        if let jitter = try fraction("sasl.kerberos.ticket.renew.jitter") { renewal.jitter = jitter }
        let intervalSetting = "sasl.kerberos.min.time.before.relogin"
        if let text = setting(intervalSetting) {
            guard let interval = UInt32(text) else {
                throw SaslError("\(intervalSetting) must be a number of milliseconds")
            }
            renewal.minimumIntervalMs = Int64(interval)
        }
        return renewal
    }
}
