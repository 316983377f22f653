import MartletClocks
import MartletConfiguration
import MartletKerberos
import MartletKerberosPrincipals
import MartletSASL

/// Checks the Kerberos tickets of a listener's clients, and names their users. It reads the keytab, so no shard may call it.
package struct KerberosAuthority: Sendable {
    let settings: SaslSettings.Kerberos
    let replayFile: KerberosReplayFile
    private let acceptor: KerberosAcceptor
    private let rules: PrincipalToLocalRules

    /// Loads the library, and reads krb5.conf and the keytab. The KDC is not asked.
    ///
    /// - Throws: if a rule is malformed, or the keytab has no key for the principal.
    private init(_ settings: SaslSettings.Kerberos, directory: String) throws(StartupError) {
        self.settings = settings
        do {
            rules = try PrincipalToLocalRules(settings.principalToLocalRules)
        } catch {
            throw StartupError(.configuration, "\(BrokerSetting.saslKerberosPrincipalToLocalRules.name): \(error)")
        }
        do {
            acceptor = try KerberosAcceptor(principal: settings.principal, keytab: settings.keytab)
            replayFile = try KerberosReplayFile(settings, in: directory)
        } catch {
            throw StartupError(.configuration, "\(error); 'martlet doctor' with the same options says more")
        }
    }

    /// Makes an authority for each listener with GSSAPI.
    ///
    /// - Throws: the first failure.
    package static func all(for configuration: BrokerConfiguration) throws(StartupError) -> [Self] {
        var authorities: [Self] = []
        for kerberos in Set(configuration.sasl.listeners.values.compactMap(\.realm.kerberos)) {
            authorities.append(try KerberosAuthority(kerberos, directory: configuration.logDirectories[0]))
        }
        return authorities
    }

    /// Refuses a principal for which the rules give no user. Kafka lets it log in, and closes the connection at its next request.
    func accept(_ token: [UInt8], now: WallTime) throws(SaslError) -> AcceptedTicket {
        let client: KerberosAcceptor.Client
        do {
            client = try acceptor.accept(token)
        } catch {
            throw SaslError(error)
        }
        let user = try rules.user(for: client.principal, defaultRealm: acceptor.defaultRealm)
        // The login lasts for as long as its ticket would open a new one. Since that includes the tolerance for clocks, a
        // client whose ticket is about to end has minutes to get the next one, and does not log in again and again.
        let identity = SaslIdentity(user: user, expiryMs: now.timestamp + Int64(client.remainingSeconds) * 1_000)
        return AcceptedTicket(context: client.context, identity: identity, reply: client.reply)
    }
}
