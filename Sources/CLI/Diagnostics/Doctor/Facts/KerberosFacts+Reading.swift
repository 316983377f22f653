import MartletConfiguration
import MartletKerberos
import MartletKerberosPrincipals
import MartletRuntime
import MartletSASL

extension KerberosFacts {
    /// Reads the keytab of each listener with GSSAPI, and asks the KDC for a ticket to that listener.
    static func read(_ configuration: BrokerConfiguration) -> [KerberosFacts] {
        configuration.listeners.compactMap { listener in
            guard let settings = configuration.sasl.listeners[listener.name]?.realm.kerberos else { return nil }
            let host = configuration.advertisedAddress(of: listener).map {
                $0.isWildcard ? ProcessSetup.hostName : $0.host
            }
            var facts = KerberosFacts(
                listener: listener.name, principal: settings.principal, keytab: settings.keytab,
                serviceName: settings.login.serviceName, advertisedHost: host, outcome: tryLogin(settings))
            do {
                _ = try PrincipalToLocalRules(settings.principalToLocalRules)
            } catch {
                facts.rulesProblem = "\(error)"
            }
            return facts
        }
    }

    /// Logs in at the listener's own principal. Only that shows whether the keytab has the key that the KDC uses now.
    private static func tryLogin(_ settings: SaslSettings.Kerberos) -> Outcome {
        do throws(KerberosError) {
            let keytab = try Keytab.read(settings.keytab, for: settings.principal)
            guard !keytab.keys.isEmpty else { return .missingPrincipal(others: keytab.otherPrincipals.sorted()) }
        } catch {
            return .unreadableKeytab(error)
        }
        do throws(KerberosError) {
            let ticket = try ServiceTicket.request(
                for: .principal(settings.principal), as: settings.login, from: .keytab(settings.keytab))
            return .ticket(clockOffsetSeconds: ticket.clockOffsetSeconds, refusal: refusal(of: ticket, by: settings))
        } catch {
            return .noTicket(error)
        }
    }

    private static func refusal(of ticket: ServiceTicket, by settings: SaslSettings.Kerberos) -> KerberosError? {
        do {
            var client = GSSAPIClient(ticket)
            let acceptor = try KerberosAcceptor(principal: settings.principal, keytab: settings.keytab)
            _ = try acceptor.accept(client.start())
            return nil
        } catch {
            return error as? KerberosError ?? KerberosError(kind: .other, reason: "\(error)")
        }
    }
}
