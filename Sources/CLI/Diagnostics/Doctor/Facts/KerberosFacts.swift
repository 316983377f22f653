import MartletKerberos

/// The facts about the Kerberos identity of one listener.
struct KerberosFacts {
    /// The first step that failed, or else what the KDC has said.
    enum Outcome {
        case unreadableKeytab(KerberosError)
        /// The keytab has keys only for these others.
        case missingPrincipal(others: [String])
        case noTicket(KerberosError)
        /// The KDC has issued a ticket for the listener's principal.
        ///
        /// `refusal` is why the listener would not accept that ticket.
        case ticket(clockOffsetSeconds: Int64, refusal: KerberosError?)
    }

    let listener: String
    let principal: String
    /// Nil for the default one.
    let keytab: String?
    let serviceName: String
    /// Nil if the listener is not advertised.
    let advertisedHost: String?
    /// Why the rules for names cannot be read.
    var rulesProblem: String?
    let outcome: Outcome
}
