import MartletConfiguration
import MartletKerberos
import MartletKerberosPrincipals
import MartletSASL

/// Checks the Kerberos tickets of a listener's clients, and names their users. It reads the keytab, so no shard may call it.
package struct KerberosAuthority: Sendable {
    let settings: SaslSettings.Kerberos
    private let acceptor: KerberosAcceptor
    private let rules: PrincipalToLocalRules

    /// Loads the library, and reads krb5.conf and the keytab. The KDC is not asked.
    ///
    /// - Throws: if a rule is malformed, or the keytab has no key for the principal.
    package init(_ settings: SaslSettings.Kerberos) throws(StartupError) {
        self.settings = settings
        do {
            rules = try PrincipalToLocalRules(settings.principalToLocalRules)
        } catch {
            throw StartupError(.configuration, "\(BrokerSetting.saslKerberosPrincipalToLocalRules.name): \(error)")
        }
        do {
            acceptor = try KerberosAcceptor(principal: settings.principal, keytab: settings.keytab)
        } catch {
            throw StartupError(.configuration, "\(error); 'martlet doctor' with the same options says more")
        }
    }

    /// Makes an authority for each listener with GSSAPI.
    ///
    /// - Throws: the first failure.
    package static func all(for settings: SaslSettings) throws(StartupError) -> [Self] {
        var authorities: [Self] = []
        for kerberos in Set(settings.listeners.values.compactMap(\.realm.kerberos)) {
            authorities.append(try KerberosAuthority(kerberos))
        }
        return authorities
    }

    /// Refuses a principal for which the rules give no user. Kafka lets it log in, and closes the connection at its next request.
    func accept(_ token: [UInt8]) throws(SaslError) -> AcceptedTicket {
        let client: KerberosAcceptor.Client
        do {
            client = try acceptor.accept(token)
        } catch {
            throw SaslError(error)
        }
        let user = try rules.user(for: client.principal, defaultRealm: acceptor.defaultRealm)
        return AcceptedTicket(context: client.context, identity: SaslIdentity(user: user), reply: client.reply)
    }
}
