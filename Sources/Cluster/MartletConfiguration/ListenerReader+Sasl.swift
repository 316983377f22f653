import SASL

extension ListenerReader {
    /// Unless `sasl.server.max.receive.size` is set. Kafka's default is made for Kerberos.
    private static let maximumLoginFrameBytes = 32 << 10

    mutating func sasl(of listeners: [Listener]) -> SaslSettings {
        refuseSaslWithoutListener(listeners)
        var byName: [String: SaslSettings.Listener] = [:]
        for listener in listeners where listener.securityProtocol.usesSASL {
            byName[listener.name] = sasl(of: listener)
        }
        let secretKey = Array((settings.value(of: "delegation.token.secret.key")?.text ?? "").utf8)
        return SaslSettings(
            listeners: byName,
            commonRealm: commonRealm(beside: byName),
            delegationTokens: SaslSettings.DelegationTokens(
                secretKey: secretKey.isEmpty ? nil : secretKey,
                maximumLifetimeMs: settings.number("delegation.token.max.lifetime.ms"),
                renewalPeriodMs: settings.number("delegation.token.expiry.time.ms"),
                expiryCheckIntervalMs: settings.number("delegation.token.expiry.check.interval.ms")),
            initialCredentials: initialCredentials(),
            refusalDelayMs: settings.number("connection.failed.authentication.delay.ms"))
    }

    private mutating func commonRealm(beside listeners: [String: SaslSettings.Listener]) -> SaslSettings.Realm {
        let own = ListenerSettings(settings, listener: "")
        let (common, key) = (provider(own), "martlet.registry.listeners")
        guard settings.written[key]?.text.isEmpty == false else { return SaslSettings.Realm(provider: common) }
        requireExpectedClaims(common?.rules, own)
        let others = listeners.filter { _, listener in
            listener.realm.provider?.keys.url == common?.keys.url && listener.realm.provider?.rules != common?.rules
        }
        if let name = others.keys.min() {
            fail(
                key,
                "would check the same tokens by other rules than \(name): give all settings of OAuth its prefix, or none"
            )
        }
        return SaslSettings.Realm(provider: common)
    }

    /// Rejects SASL settings if no listener uses SASL: they suggest that clients have to log in, when they do not.
    private mutating func refuseSaslWithoutListener(_ listeners: [Listener]) {
        for (name, setting) in settings.written.sorted(by: { $0.key < $1.key }) {
            guard let key = BrokerKeys.definition(name), setting.value != key.defaultValue, !setting.text.isEmpty,
                ["sasl.enabled.mechanisms", "sasl.jaas.config", "connections.max.reauth.ms"].contains(key.name)
            else { continue }
            let concerned = listeners.filter { $0.name == BrokerKeys.listener(of: name) ?? $0.name }
            if !concerned.isEmpty, !concerned.contains(where: \.securityProtocol.usesSASL) {
                fail(name, "needs a listener with SASL_SSL or SASL_PLAINTEXT: no client has to authenticate")
            }
        }
    }

    private mutating func initialCredentials() -> [NamedCredential] {
        let key = "martlet.sasl.initial.credentials"
        do {
            return try NamedCredential.list(settings.value(of: key)?.text ?? "")
        } catch {
            fail(key, error.description)
            return []
        }
    }

    private mutating func sasl(of listener: Listener) -> SaslSettings.Listener {
        let own = ListenerSettings(settings, listener: listener.name)
        let mechanisms = mechanisms(of: listener, own)
        var realm = SaslSettings.Realm()
        var lifetimes: [SaslMechanism: Int64] = [:]
        for mechanism in mechanisms {
            let own = ListenerSettings(settings, listener: listener.name, mechanism: mechanism.rawValue)
            if let lifetime = own.value(of: "connections.max.reauth.ms")?.integer, lifetime > 0 {
                lifetimes[mechanism] = lifetime
            }
            let options = loginOptions(own)
            if mechanism == .plain { realm.passwordDigests = passwordDigests(options, own) }
            if mechanism == .oauthBearer {
                realm.provider = provider(own)
                requireExpectedClaims(realm.provider?.rules, own)
            }
        }
        if mechanisms.contains(.oauthBearer), realm.provider == nil {
            fail(
                "sasl.oauthbearer.jwks.endpoint.url",
                "is needed for OAUTHBEARER on \(listener.name): tokens without a signature are never accepted")
        }
        let limit = settings.written[own.name(of: "sasl.server.max.receive.size")].map { Int($0.value.integer) }
        return SaslSettings.Listener(
            mechanisms: mechanisms, realm: realm, loginLifetimeMs: lifetimes,
            maximumFrameBytes: limit ?? Self.maximumLoginFrameBytes)
    }

    private mutating func mechanisms(of listener: Listener, _ own: ListenerSettings) -> [SaslMechanism] {
        let key = own.name(of: "sasl.enabled.mechanisms")
        let names = own.value(of: "sasl.enabled.mechanisms")?.list ?? []
        let mechanisms = names.compactMap(SaslMechanism.init)
        let others = names.filter { SaslMechanism(rawValue: $0) == nil }.joined(separator: ", ")
        if mechanisms.isEmpty {
            let reason = others.isEmpty ? "" : " (\(others) is not)"
            fail(
                key,
                "gives \(listener.name) no mechanism that is served\(reason); write \(key)=SCRAM-SHA-512,SCRAM-SHA-256")
        } else if !others.isEmpty {
            noteUnused(key, "has \(others), which \(listener.name) does not serve")
        }
        if mechanisms.contains(.plain), listener.securityProtocol != .saslTLS,
            own.value(of: "martlet.sasl.plain.without.tls")?.boolean != true
        {
            fail(
                key,
                "has PLAIN, which would send passwords to \(listener.name) unencrypted; use SASL_SSL or SCRAM, "
                    + "or write martlet.sasl.plain.without.tls=true")
        }
        return mechanisms
    }

    private mutating func loginOptions(_ own: ListenerSettings) -> [String: String] {
        guard let text = own.text(of: "sasl.jaas.config"), !text.isEmpty else { return [:] }
        do throws(SaslError) {
            let entry = try JAASEntry(text)
            guard entry.loginModule.hasPrefix("org.apache.kafka.common.security.") else {
                throw SaslError("only Kafka's own login modules are served, and no other would be asked")
            }
            return entry.options
        } catch {
            fail(own.name(of: "sasl.jaas.config"), "cannot be used: \(error)")
            return [:]
        }
    }

    private mutating func passwordDigests(_ options: [String: String], _ own: ListenerSettings) -> [[UInt8]: [UInt8]] {
        let prefix = "user_".utf8
        var digests: [[UInt8]: [UInt8]] = [:]
        for (name, password) in options where name.utf8.starts(with: prefix) {
            digests[Array(name.utf8.dropFirst(prefix.count))] = SaslSettings.Realm.digest(password)
        }
        if !digests.isEmpty {
            warn(
                own.name(of: "sasl.jaas.config"),
                "has passwords in plain text (user_NAME); 'martlet user add' stores them salted")
        }
        return digests
    }

    private mutating func provider(_ own: ListenerSettings) -> (keys: SaslSettings.KeySource, rules: BearerRules)? {
        func text(_ key: String) -> String? { own.text(of: key).flatMap { $0.isEmpty ? nil : $0 } }
        func milliseconds(_ key: String) -> Int64 { max(own.value(of: key)?.integer ?? 0, 10) }
        let key = "sasl.oauthbearer.jwks.endpoint.url"
        guard let url = text(key) else { return nil }
        if url.hasPrefix("http://") {
            warn(own.name(of: key), "is not https: whoever can change the response can log in as anybody")
        } else if !url.hasPrefix("https://"), !url.hasPrefix("file:/") {
            fail(own.name(of: key), "must begin with https://, http:// or file:/")
        }
        var rules = BearerRules()
        rules.audiences = own.value(of: "sasl.oauthbearer.expected.audience")?.list.filter { !$0.isEmpty } ?? []
        rules.issuer = text("sasl.oauthbearer.expected.issuer")
        rules.clockSkewSeconds = Int32(clamping: own.value(of: "sasl.oauthbearer.clock.skew.seconds")?.integer ?? 0)
        rules.userClaim = text("sasl.oauthbearer.sub.claim.name") ?? rules.userClaim
        rules.groupsClaim = text("martlet.sasl.oauthbearer.groups.claim")
        let keys = SaslSettings.KeySource(
            url: url, authoritiesFile: text("martlet.sasl.oauthbearer.jwks.ca.file"),
            refreshMs: milliseconds("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
            backoffMs: milliseconds("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
            maximumBackoffMs: milliseconds("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"))
        return (keys, rules)
    }

    /// A provider signs the tokens of all its tenants and applications with the same keys. As in Kafka 4.4.
    private mutating func requireExpectedClaims(_ rules: BearerRules?, _ own: ListenerSettings) {
        guard let rules else { return }
        for (isMissing, key, exemption) in [
            (rules.issuer == nil, "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.allow.unverified.issuer"),
            (
                rules.audiences.isEmpty, "sasl.oauthbearer.expected.audience",
                "sasl.oauthbearer.allow.unverified.audience"
            ),
        ] where isMissing && own.value(of: exemption) != .boolean(true) {
            fail(
                own.name(of: "sasl.oauthbearer.jwks.endpoint.url"),
                "needs \(key), or else tokens that were made for others log in; \(exemption)=true allows that")
        }
    }
}
