import MartletKerberos
import MartletKerberosPrincipals
import MartletPlainText
import MartletServerAdmin

/// Checks of a listener's keytab, service name and clock.
extension Diagnosis {
    /// An offset from which a clock is reported, although Kerberos still tolerates it.
    private static let notableClockOffsetSeconds: Int64 = 60

    mutating func examine(kerberos facts: KerberosFacts) {
        observe("kerberos", "\(facts.listener) is \(facts.principal)")
        if let problem = facts.rulesProblem {
            find(
                .error, "kerberos.rules", "sasl.kerberos.principal.to.local.rules: \(problem)",
                why: "The broker does not start.", fix: "correct the rule: docs/operate/KERBEROS.md has the syntax")
        }
        examineName(facts)
        let keytab = facts.keytab ?? "the default keytab"
        switch facts.outcome {
        case .unreadableKeytab(let error):
            find(
                .error, "kerberos.keytab", error.reason, why: "The broker does not start.",
                fix: error.advice ?? "name a keytab that the broker's user can read by the option keyTab")
        case .missingPrincipal(let others):
            let contents = others.isEmpty ? "it is empty" : "it has keys for \(named(others.map(\.printable)))"
            find(
                .error, "kerberos.keytab", "\(keytab) has no key for \(facts.principal); \(contents)",
                why: "The broker does not start.", fix: "correct the option principal, or name that principal's keytab")
        case .noTicket(let error): examineMissingTicket(error, facts)
        case .ticket(let offset, let refusal):
            examineClock(offsetSeconds: offset)
            // A wrong clock makes the ticket invalid here, and has been reported.
            guard let refusal, abs(offset) <= ServiceTicket.toleratedClockSkewSeconds else { return }
            find(
                .error, "kerberos.keytab",
                "a new ticket for \(facts.principal) fails with \(keytab): \(refusal.reason)",
                why: "No client can log in.", fix: refusal.advice ?? "export the keytab from the KDC again")
        }
    }

    /// A client asks the KDC for SERVICE/HOST, with its own service name and the host that the broker advertises.
    private mutating func examineName(_ facts: KerberosFacts) {
        guard let name = try? KerberosName(facts.principal) else { return }
        if name.primary != facts.serviceName {
            find(
                .error, "kerberos.service",
                "the service name of \(facts.listener) is \(facts.serviceName), but its principal is \(facts.principal)",
                why: "Clients and brokers with that service name ask for tickets that this listener cannot read.",
                fix: "set sasl.kerberos.service.name=\(name.primary), here and in all clients")
        }
        if let host = facts.advertisedHost, host.lowercased() != name.instance {
            find(
                .warning, "kerberos.host",
                "\(facts.listener) advertises \(host), but its principal is \(facts.principal)",
                why:
                    "Clients ask for a ticket for \(name.primary)/\(host), unless DNS gives them the principal's host.",
                fix: "advertise the principal's host, or give the listener the principal \(name.primary)/\(host)")
        }
    }

    private mutating func examineMissingTicket(_ error: KerberosError, _ facts: KerberosFacts) {
        let fix = error.advice ?? "try the same with: kinit -k -t KEYTAB \(facts.principal)"
        switch error.kind {
        case .wrongKey:
            find(
                .error, "kerberos.keytab", error.reason,
                why: "The KDC has another key for the principal, so the broker cannot read new tickets.", fix: fix)
        case .clockSkew: find(.error, "kerberos.clock", error.reason, why: "No client can log in.", fix: fix)
        default:
            // A broker accepts tickets without the KDC, and Active Directory does not let a service principal log in.
            find(
                .warning, "kerberos.kdc", error.reason,
                why: "The keytab and the clock were not checked. This broker cannot log in at others by Kerberos.",
                fix: fix)
        }
    }

    private mutating func examineClock(offsetSeconds: Int64) {
        guard abs(offsetSeconds) >= Diagnosis.notableClockOffsetSeconds else { return }
        let limit = ServiceTicket.toleratedClockSkewSeconds
        let direction = offsetSeconds > 0 ? "behind" : "ahead of"
        find(
            abs(offsetSeconds) > limit ? .error : .warning, "kerberos.clock",
            "this machine's clock is \(abs(offsetSeconds)) s \(direction) the KDC's",
            why: "By default, Kerberos refuses every login if two clocks differ by more than \(limit) s.",
            fix: "synchronise both clocks by NTP")
    }
}
