import MartletKerberosPrincipals
import MartletSASL

/// What Martlet itself reads of Kerberos. Tickets are read by MIT's library.
enum KerberosLogins {
    /// Takes every token for the message itself, so that the fuzzer reaches what is read after a signature.
    private final class UnsignedContext: SecurityContext {
        func wrap(_ message: [UInt8]) -> [UInt8] { message }
        func unwrap(_ token: [UInt8]) -> [UInt8] { token }
        func close() {}
    }

    /// Takes every ticket for Ann's.
    private struct TrustingAuthority: SaslAuthority {
        let isMutual: Bool

        func accept(kerberosToken: [UInt8]) -> AcceptedTicket {
            AcceptedTicket(context: UnsignedContext(), identity: SaslIdentity(user: "ann"), reply: isMutual ? [1] : [])
        }

        func salting(for claim: ScramClaim) -> ScramSalting { preconditionFailure("GSSAPI has no passwords") }
        func credential(for claim: ScramClaim) -> ScramCredential { preconditionFailure("GSSAPI has no passwords") }
        func identity(for claim: ScramClaim) throws(SaslError) -> SaslIdentity { throw .unknownUser }
        func identity(user: String, password: String) throws(SaslError) -> SaslIdentity { throw .unknownUser }
        func identity(bearerToken: String) throws(SaslError) -> SaslIdentity { throw .unknownUser }
    }

    static func runExchange(_ input: inout FuzzInput) {
        let authority = TrustingAuthority(isMutual: input.byte().bit(0))
        var server = SaslServer(.gssapi, nonce: [])
        for step in 1...4 {
            let message = input.part()
            guard case .accepted(let identity, _) = server.receive(message, authority) else { continue }
            require(step == (authority.isMutual ? 3 : 2), "a login skips or repeats a step")
            require(identity.user == "ann", "the user is not the ticket's")
            require(message.count >= 4 && message[0].bit(0), "a login with a security layer")
        }
    }

    static func runRules(_ input: inout FuzzInput) {
        let principal = String(decoding: input.part().prefix(100), as: UTF8.self)
        let texts = String(decoding: input.take(300), as: UTF8.self).split(separator: ",").map(String.init)
        guard let user = try? PrincipalToLocalRules(texts).user(for: principal, defaultRealm: "R") else { return }
        require(!user.isEmpty && !user.utf8.contains(where: "/@".utf8.contains), "a user's name is not simple")
    }

    static func runSettings(_ input: inout FuzzInput) {
        let entry = try? JAASEntry(String(decoding: input.part(), as: UTF8.self))
        let value = String(decoding: input.rest, as: UTF8.self)
        if let login = try? KerberosLogin(entry: entry, setting: { $0.contains("renew") ? value : nil }) {
            require(login.secret == nil || login.principal != nil, "a keytab without a principal")
            require(login.renewal.jitter >= 0 && login.renewal.jitter <= 1, "the jitter is no fraction")
        }
        guard let keys = try? KerberosKey.list(value) else { return }
        require((try? KerberosKey.list(KerberosKey.text(of: keys))) == keys, "keys change when they are written")
    }
}
